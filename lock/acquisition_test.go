package lock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// A lease ends before the lock is free, so that the work under it has time to stop.
func TestLockIsHeldAfterTheEndOfALease(t *testing.T) {
	t.Parallel()
	for _, fails := range []bool{false, true} {
		virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			lease := mustLock(t, locks.Mutex("x"))
			if fails {
				ended, cancel := context.WithCancel(ctx)
				cancel()
				require.Error(t, lease.Extend(ended, time.Second))
			}
			<-lease.Context(ctx).Done()
			redistest.Sleep(time.Millisecond)
			require.True(t, s.Mini.Exists("lock:x"), "Extend failed: %v", fails)
		})
	}
}

// Others wait when a lease ends. They must not get the lock before it expires.
func TestLockIsHeldAfterTheEndOfALeaseThoughOthersWait(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	for _, kind := range []string{"mutex", "reader", "permit"} {
		virtual(t, &lock.Options{NoRenew: true, TTL: 10 * time.Minute}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			lease := must(t)(kinds(locks, "x")[kind](ctx))
			left := s.Mini.TTL("lock:x")
			began := time.Now()
			must(t)(newLocker(t, s.Client(t), nil).RWMutex("x").Lock(ctx))
			require.False(t, lease.Held())
			require.InDelta(t, left, time.Since(began), float64(100*time.Millisecond), kind)
		})
	}
}
