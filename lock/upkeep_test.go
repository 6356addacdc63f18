package lock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// The Locker is never closed, and the bubble fails if one of its goroutines remains.
func TestIdleLockerOwnsNothing(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		locks, err := lock.New(c, nil)
		require.NoError(t, err)
		for range 2 {
			lease := mustLock(t, locks.Mutex("x"))
			next := waiting(t, c, locks.Mutex("x").Lock, "x", 1)
			redistest.Sleep(15 * time.Second)
			require.Len(t, channels(t, c, "*"), 1)
			began := time.Now()
			require.NoError(t, lease.Release(ctx))
			require.NoError(t, (<-next).Release(ctx))
			require.Zero(t, time.Since(began), "a message has woken the waiter")
			redistest.Sleep(10 * time.Second)
			require.Empty(t, channels(t, c, "*"))
			require.Zero(t, c.PoolStats().PubSubStats.Active)
			require.Empty(t, s.Mini.Keys())
		}
	})
}
