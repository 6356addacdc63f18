package session_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// This file tests the section "Timeouts" of docs/sessions.md.

func TestGuideTimeLeft(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		sessions, mux := newManager(t, s.Client(t), &indexed, nil), http.NewServeMux()
		timeLeft := func(w http.ResponseWriter, r *http.Request) {
			if sess, err := sessions.Get(r.Context()); err == nil { // RequireUser has handled errors
				fmt.Fprintf(w, "%.0f", time.Until(sess.ExpiresAt).Seconds())
			}
		}
		mux.Handle("GET /time-left", sessions.Passive(sessions.RequireUser(http.HandlerFunc(timeLeft))))

		cookie := login(t, sessions, tanaka)
		for _, want := range []string{"1140", "480", "Unauthorized\n"} {
			redistest.Sleep(11 * time.Minute)
			response := serveRequest(sessions, mux.ServeHTTP, httptest.NewRequest(http.MethodGet, "/time-left", nil), cookie)
			require.Equal(t, want, redistest.Body(t, response))
		}
	})
}

func TestGuideIdleTimeoutCanEndATenthEarlier(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		store := newStore[user](t, s.Client(t), nil)
		sess := start(t, store, tanaka)
		redistest.Sleep(3*time.Minute - time.Second) // no renewal is due yet
		require.Equal(t, 27*time.Minute+time.Second, time.Until(load(t, store, sess.Token()).ExpiresAt))
		redistest.Sleep(27 * time.Minute)
		require.NoError(t, second(store.Peek(ctx, sess.Token())))
		redistest.Sleep(2 * time.Second)
		require.ErrorIs(t, second(store.Load(ctx, sess.Token())), session.ErrNotFound)
	})
}
