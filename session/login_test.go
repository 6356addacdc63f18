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
