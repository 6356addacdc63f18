package session_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestWritesCountAsUse(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "user_id", Lifetime: 2 * time.Hour})
	n := redistest.Count(c)
	for name, write := range writes {
		sess := start(t, store, tanaka)
		for range 5 {
			s.Advance(t, 20*time.Minute)
			require.NoError(t, write(sess, rename), name)
			require.Equal(t, []string{sess.ID}, ids(t, store, "42"), name)
			n.Reset()
			require.NoError(t, write(sess, rename), name)
			require.NotContains(t, n.Commands(), "eval", "%s: no renewal is due", name)
		}
		require.WithinDuration(t, time.Now().Add(20*time.Minute), sess.ExpiresAt, time.Minute, name)
		s.Advance(t, 20*time.Minute)
		require.ErrorIs(t, write(sess, rename), session.ErrNotFound, "%s: the lifetime holds", name)
	}
}

func TestWritesWithoutChangesCountAsUse(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		store := newStore[user](t, s.Client(t), nil)
		for name, write := range writes {
			sess := start(t, store, tanaka)
			for range 3 {
				redistest.Sleep(20 * time.Minute)
				require.NoError(t, write(sess, func(*user) {}), name)
			}
			load(t, store, sess.Token())
		}
	})
}

func TestWhatDoesNotRenew(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store, m := newStore[user](t, c, &indexed), newManager(t, c, &indexed, nil)
		sess := start(t, store, tanaka)
		makeDue(t, c, sess.ID)
		peeked, err := store.Peek(ctx, sess.Token())
		require.NoError(t, err)
		require.Equal(t, tanaka, peeked.Data)
		require.NoError(t, peeked.Reload(ctx))
		require.NoError(t, store.UpdateAll(ctx, "42", func(u *user) error { rename(u); return nil }))
		byID, err := store.ByID(ctx, sess.ID)
		require.NoError(t, err)
		require.NoError(t, writes["update"](byID, rename))
		polled := m.Passive(m.RequireUser(okay))
		require.Equal(t, http.StatusOK, statusOf(polled, m.Cookie(sess)))
		require.Equal(t, http.StatusOK, statusOf(m.Middleware(polled), m.Cookie(sess)))
		requireTTL(t, c, sess.ID, 10*time.Minute)
	})
}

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
