package session_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// This file tests the code and the claims of docs/sessions.md.

func TestGuideShowsTheHeadersOfALogin(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/sessions.md")
	require.NoError(t, err)
	sessions := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	w := httptest.NewRecorder()
	require.NoError(t, second(sessions.Start(w, request(ctx), tanaka)))
	require.Len(t, w.Header(), 2)
	sent := fmt.Sprintf("Set-Cookie: %s\nCache-Control: %s\n", w.Header().Get("Set-Cookie"), w.Header().Get("Cache-Control"))

	token := regexp.MustCompile(`=[A-Z2-7]{20}\.[A-Z2-7]{26};`)
	require.Contains(t, token.ReplaceAllString(string(page), "=TOKEN;"), token.ReplaceAllString(sent, "=TOKEN;"))
}

func TestGuideExistingSessionsKeepTheirTimeouts(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const day = 24 * time.Hour
		c := s.Client(t)
		old := start(t, newStore[user](t, c, &session.Options{IdleTimeout: 7 * day, Lifetime: 30 * day}), tanaka)
		store := newStore[user](t, c, &session.Options{IdleTimeout: 15 * time.Minute, Lifetime: 8 * time.Hour})
		recent := start(t, store, tanaka)
		for range 4 {
			redistest.Sleep(6 * day)
			load(t, store, old.Token())
		}
		require.ErrorIs(t, second(store.Load(ctx, recent.Token())), session.ErrNotFound)
		redistest.Sleep(6*day + time.Second)
		require.ErrorIs(t, second(store.Load(ctx, old.Token())), session.ErrNotFound)
	})
}

func TestGuideOnlyRotateReplacesTheToken(t *testing.T) {
	t.Parallel()
	store := newStore[user](t, redistest.Mini(t).Client(t), &indexed)
	sess := start(t, store, user{UserID: 42})
	first := sess.Token()
	become := func(r role) func(*user) error {
		return func(u *user) error {
			u.Role = r
			return nil
		}
	}
	sess.Data.Role = "author"
	require.NoError(t, sess.Save(ctx))
	require.NoError(t, sess.Update(ctx, become("editor")))
	require.NoError(t, store.UpdateAll(ctx, "42", become("admin")))
	require.EqualValues(t, "admin", load(t, store, first).Data.Role)
	require.NoError(t, sess.Rotate(ctx))
	require.ErrorIs(t, second(store.Load(ctx, first)), session.ErrNotFound)
}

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
