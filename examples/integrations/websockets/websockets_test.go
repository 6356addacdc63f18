package websockets

import (
	"io"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestMessagesRenewAndALogoutCloses(t *testing.T) {
	redis, ctx := redistest.Mini(t), t.Context()
	store, err := session.New[User](redis.Client(t), &session.Options{UserField: "user_id"})
	require.NoError(t, err)
	sessions, err := session.NewManager(store, nil)
	require.NoError(t, err)
	sess, err := store.Start(ctx, User{ID: 42})
	require.NoError(t, err)
	server := httptest.NewServer(Drafts(sessions, 10*time.Millisecond))
	defer server.Close()
	dial := func(origin string) (*websocket.Conn, error) {
		config, err := websocket.NewConfig("ws://"+server.Listener.Addr().String(), origin)
		require.NoError(t, err)
		config.Header.Set("Cookie", "__Host-session="+sess.Token())
		return config.DialContext(ctx)
	}
	_, err = dial("https://other.example")
	require.Error(t, err)
	conn, err := dial(server.URL)
	require.NoError(t, err)
	defer conn.Close()

	for _, draft := range []string{"one", "two", "three"} {
		redis.Advance(t, 20*time.Minute)
		require.NoError(t, websocket.Message.Send(conn, draft))
		redistest.Eventually(t, func() bool {
			return sess.Reload(ctx) == nil && sess.Data.Draft == draft && time.Until(sess.ExpiresAt) > 25*time.Minute
		}, "saved and renewed")
	}
	require.NoError(t, store.EndAll(ctx, "42"))
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Minute)))
	require.ErrorIs(t, websocket.Message.Receive(conn, new(string)), io.EOF)
}
