package lock_test

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// A release that finds no lock is a loss, unless an earlier attempt may have been executed.
func TestReleaseAfterUnknownOutcome(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		m := newLocker(t, p.Client(t), nil).Mutex(redistest.ID())
		require.NoError(t, mustLock(t, m).Release(ctx))
		lease := mustLock(t, m)
		p.CloseAfter(1000, "evalsha")
		require.Error(t, lease.Release(ctx))
		require.False(t, lease.Held())
		p.CloseAfter(0)
		require.NoError(t, lease.Release(ctx))
		require.NoError(t, lease.Release(ctx))
	})
}

// The context of a request often ends while its lock is being released.
func TestReleaseContinuesAfterEndOfContext(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		c.fault.Store(&down)
		require.ErrorIs(t, lease.Release(short(t, 50*time.Millisecond)), context.DeadlineExceeded)
		c.fault.Store(nil)
		redistest.Sleep(time.Second)
		mustLock(t, sound.Mutex("x"))
		require.NoError(t, lease.Release(ctx))
	})
}

func TestReleaseAfterLossNamesOutage(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		c.fault.Store(&down)
		<-lease.Context(ctx).Done()
		for range 2 {
			err := lease.Release(ctx)
			require.ErrorIs(t, err, lock.ErrLost)
			require.ErrorIs(t, err, syscall.ECONNREFUSED)
			redistest.OneLine(t, err)
		}
	})
}

// Time in a bubble of package synctest stops while a goroutine waits for a sync.Mutex.
func TestConcurrentReleasesInBubble(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		lease := mustLock(t, newLocker(t, between(t, s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			time.Sleep(100 * time.Millisecond)
			return send()
		}), nil).Mutex("x"))
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { require.NoError(t, lease.Release(ctx)) })
		}
		both.Wait()
	})
}
