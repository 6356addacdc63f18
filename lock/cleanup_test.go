package lock_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// Cleaning up must not pile up goroutines while Redis hangs.
func TestCleanUpsAreLimited(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
		c.fault.Store(&silent)
		for range 300 {
			_, err := locks.Mutex(uuid.NewString()).TryLock(short(t, time.Millisecond))
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.LessOrEqual(t, c.running.Load(), int32(100))
	})
}

func TestLateAcquisitionIsReleased(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		_, err := newLocker(t, late(t, s.Client(t)), &lock.Options{TTL: time.Hour}).Mutex("x").TryLock(short(t, 50*time.Millisecond))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		redistest.Sleep(200 * time.Millisecond)
		require.True(t, s.Mini.Exists("lock:x"), "the request has arrived after the clean-up")
		redistest.Sleep(2 * time.Second)
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

// The reply to Extend arrives after the end of the lease.
func TestLateExtensionIsReleased(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var slow atomic.Bool
		c := betweenIf(t, s.Client(t), while(&slow), delayReply(3*time.Second))
		lease := mustLock(t, newLocker(t, c, &lock.Options{TTL: 2 * time.Second, NoRenew: true}).Mutex("x"))
		slow.Store(true)
		require.Error(t, lease.Extend(ctx, time.Hour))
		slow.Store(false)
		redistest.Sleep(5 * time.Second)
		require.False(t, s.Mini.Exists("lock:x"), "it would be held for an hour for nobody")
	})
}

// Callers of a busy lock give up while Redis hangs. Closing the Locker does not take longer for each of them.
func TestCloseAfterManyGaveUpInAnOutage(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
		mustLock(t, others.Mutex("x"))
		go func() { _, _ = locks.Mutex("x").Lock(ctx) }()
		redistest.Sleep(100 * time.Millisecond)
		c.fault.Store(&silent)
		var all sync.WaitGroup
		for range 100 {
			for range 50 {
				all.Go(func() { _, _ = lock.Within(200*time.Millisecond, locks.Mutex("x").Lock)(ctx) })
			}
			redistest.Sleep(100 * time.Millisecond)
		}
		all.Wait()
		began := time.Now()
		require.NoError(t, locks.Close())
		require.LessOrEqual(t, time.Since(began), 8*time.Second)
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
