package session_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestReload(t *testing.T) {
	t.Parallel()
	store := newStore[user](t, redistest.Mini(t).Client(t), nil)
	request := start(t, store, tanaka)
	socket := load(t, store, request.Token())
	require.NoError(t, writes["save"](request, rename))
	socket.Data.Role = "not saved"
	require.NoError(t, socket.Reload(ctx))
	require.Equal(t, request.Data, socket.Data)
	require.Equal(t, request.Token(), socket.Token())

	require.NoError(t, writes["rotate"](request, func(u *user) { u.Role = "root" }))
	require.ErrorIs(t, socket.Reload(ctx), session.ErrNotFound)
	require.Equal(t, tanaka.Role, socket.Data.Role, "a replaced token gains no privileges")
	require.NoError(t, request.Reload(ctx))
}

// Neither a dump of Redis nor a log opens a session.
func TestSecretInDumpsAndLogs(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := load(t, store, start(t, store, tanaka).Token())
		secret := sess.Token()[21:]
		dump := fmt.Sprint(c.Keys(ctx, "*").Val(), c.HGetAll(ctx, "session:"+sess.ID).Val())
		require.Contains(t, dump, "tanaka")
		require.NotContains(t, dump, secret)

		type holder struct {
			Public  *session.Session[user]
			private session.Session[user]
		}
		for _, v := range []any{sess, *sess, holder{sess, *sess}, &holder{sess, *sess}, []any{*sess}} {
			for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
				out := fmt.Sprintf(verb, v)
				require.NotContains(t, out, secret, verb)
				require.NotContains(t, out, fmt.Sprintf("%x", secret), verb)
			}
			text, err := json.Marshal(v)
			require.NoError(t, err)
			require.NotContains(t, string(text), secret)
			require.NotContains(t, logged(v), secret)
		}
		require.Equal(t, "session "+sess.ID, fmt.Sprintf("%+v", *sess))
		require.Contains(t, logged(sess), "session="+sess.ID)
	})
}
