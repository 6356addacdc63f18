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

func TestFailedReleaseIsRetriedAfterLongOutage(t *testing.T) {
	t.Parallel()
	for _, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
			lease := mustLock(t, locks.Mutex("x").WithTTL(time.Hour))
			c.fault.Store(fault)
			require.Error(t, lease.Release(ctx))
			redistest.Sleep(time.Minute)
			c.fault.Store(nil)
			redistest.Sleep(6 * time.Second)
			mustLock(t, others.Mutex("x"))
		})
	}
}
