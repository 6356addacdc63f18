package session_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestDeprecatedStore(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store := newStore[user](t, c, &indexed)
	sess, err := store.Create(ctx, tanaka)
	require.NoError(t, err)
	require.Equal(t, 30*time.Minute, c.TTL(ctx, "session:"+sess.ID).Val())
	uses := map[string]func() error{
		"save":   func() error { return store.Save(ctx, sess) },
		"update": func() error { return store.Update(ctx, sess, func(u *user) error { rename(u); return nil }) },
		"rotate": func() error { return store.Rotate(ctx, sess) },
		"touch":  func() error { return store.Touch(ctx, sess.ID) },
	}
	for name, use := range uses {
		s.Advance(t, time.Minute)
		require.NoError(t, use(), name)
		require.Greater(t, c.PTTL(ctx, "session:"+sess.ID).Val(), 30*time.Minute-time.Second, "%s always renews", name)
	}
	require.Equal(t, "tanakax", load(t, store, sess.Token()).Data.Username)
	start(t, store, tanaka)
	require.NoError(t, c.Del(ctx, "session:"+start(t, store, tanaka).ID).Err())
	require.Equal(t, 1, redistest.Must[int](t)(store.DestroyAll(ctx, "42", sess.ID)))
	require.ErrorIs(t, store.Destroy(ctx, sess.Token()), session.ErrNotFound)
	require.NoError(t, store.Destroy(ctx, sess.ID))
	require.NoError(t, store.Destroy(ctx, sess.ID))
	for name, use := range uses {
		require.ErrorIs(t, use(), session.ErrNotFound, name)
	}
	require.ErrorIs(t, session.ErrNoReply, session.ErrUnknown)
}

func TestDeprecatedManager(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), &indexed, &session.ManagerOptions{Persistent: true})
	require.Equal(t, 12*60*60, login(t, m, tanaka).MaxAge)
	statusOf(m.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		require.Equal(t, 1, redistest.Must[int](t)(m.LogoutOthers(r)))
		require.NoError(t, m.Logout(w, r))
	})), login(t, m, tanaka))
	require.Empty(t, ids(t, m.Store(), "42"))
}

func TestOptionsOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	for opts, want := range map[session.Options]time.Duration{
		{Lifetime: -1, IdleTimeout: 24 * time.Hour}: 24*time.Hour - time.Minute,
		{IdleTimeout: 24 * time.Hour}:               12*time.Hour - time.Minute,
		{TouchEvery: -1}:                            30 * time.Minute,
		{TouchEvery: time.Second}:                   30 * time.Minute,
	} {
		store := newStore[user](t, c, &opts)
		sess := start(t, store, tanaka)
		s.Advance(t, time.Minute)
		load(t, store, sess.Token())
		require.InDelta(t, want, c.PTTL(ctx, "session:"+sess.ID).Val(), float64(time.Second), "%+v", opts)
	}
	start(t, newStore[user](t, c, &session.Options{MaxBytes: -1}), user{Username: strings.Repeat("x", 1<<16)})
	require.ErrorContains(t, second(session.New[user](c, &session.Options{TouchEvery: time.Hour})), "less than IdleTimeout")
}
