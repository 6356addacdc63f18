package session_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// The guest is the oldest session, but the latest login.
func TestMaxPerUserAfterAWrite(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", MaxPerUser: 2})
		for name, write := range writes {
			guest := start(t, store, user{})
			start(t, store, tanaka)
			phone := start(t, store, tanaka)
			require.NoError(t, write(guest, logIn))
			require.ElementsMatch(t, []string{guest.ID, phone.ID}, ids(t, store, "42"), name)
			laptop := start(t, store, tanaka)
			require.ElementsMatch(t, []string{guest.ID, laptop.ID}, ids(t, store, "42"), name)
		}
	})
}

// Not in virtual time: a pipeline that ends many sessions blocks miniredis's unbuffered connection.
func TestMaxPerUserWithParallelWrites(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", MaxPerUser: 2, Timeout: time.Minute})
		var all sync.WaitGroup
		for range 4 {
			for _, write := range writes {
				guest := start(t, store, user{})
				all.Go(func() {
					if err := write(guest, logIn); err != nil && !errors.Is(err, session.ErrNotFound) {
						t.Error(err)
					}
				})
			}
		}
		all.Wait()
		require.Len(t, ids(t, store, "42"), 2)
	})
}

func TestMaxPerUserAfterALostReply(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	opts, deaf := &session.Options{UserField: "user_id", MaxPerUser: 1}, s.Client(t)
	store := newStore[user](t, s.Client(t), opts)
	guest := start(t, newStore[user](t, deaf, opts), user{})
	start(t, store, tanaka)
	deaf.AddHook(lostReply(func() bool { return true }))
	require.ErrorIs(t, writes["save"](guest, logIn), session.ErrNoReply)
	require.Len(t, ids(t, store, "42"), 2, "EndAll would find both")
	load(t, store, guest.Token())
	require.Equal(t, []string{guest.ID}, ids(t, store, "42"))
}

func TestStoreRemember(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const day = 24 * time.Hour
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", RememberLifetime: 50 * day})
		must := redistest.Must[*session.Session[user]](t)
		used, unused := must(store.Remember(ctx, tanaka, 30*day)), must(store.Remember(ctx, tanaka, 30*day))
		long := must(store.Remember(ctx, tanaka, 100*day))
		require.Equal(t, 50*day, time.Until(long.ExpiresAt), "the lifetime bounds the idle timeout")
		m, err := session.NewManager(store, nil)
		require.NoError(t, err)
		require.Equal(t, 50*24*60*60, m.Cookie(used).MaxAge)

		redistest.Sleep(29 * day)
		load(t, store, used.Token())
		redistest.Sleep(20 * day)
		require.ErrorIs(t, second(store.Load(ctx, unused.Token())), session.ErrNotFound)
		require.ElementsMatch(t, []string{used.ID, long.ID}, ids(t, store, "42"))
		load(t, store, used.Token())
		redistest.Sleep(2 * day)
		require.Empty(t, ids(t, store, "42"))
		require.EqualError(t, second(store.Remember(ctx, tanaka, -1)), "session: remember: idle is -1ns, must be from 1ms to 876000h0m0s")
	})
}
