package lock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestAllOrNothing(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, id := s.Client(t), redistest.ID()
		locks := newLocker(t, c, nil)
		a, b := locks.Mutex(id+"a"), locks.Mutex(id+"b")
		lease := must(t)(lock.All(b, a, b, locks.Mutex(id+"a"))(ctx))
		require.True(t, lease.Held())
		require.Equal(t, id+"a, "+id+"b", lease.Name())
		require.Empty(t, lease.Token())
		for _, m := range []*lock.Mutex{a, b} {
			status, err := m.Status(ctx)
			require.NoError(t, err)
			require.Contains(t, lease.ID(), status.Holder)
		}
		require.NoError(t, lease.Extend(ctx, time.Hour))
		require.WithinDuration(t, time.Now().Add(time.Hour), lease.Deadline(), redistest.Patience+time.Hour/100)

		requireNotAcquired(t, lock.Within(0, lock.All(locks.Mutex(id+"0"), a)))
		require.Empty(t, owner(t, c, id+"0"))
		held := lease.Context(ctx)
		require.NoError(t, lease.Release(ctx))
		require.Equal(t, context.Canceled, context.Cause(held))
		require.NoError(t, lease.Release(ctx))
		require.Empty(t, owner(t, c, id+"a")+owner(t, c, id+"b"))
		require.False(t, lease.Held())
		require.Error(t, lease.Extend(ctx, time.Minute))
	})
}

// Redis stops replying while All waits for the second lock.
func TestAllEndsWithItsContext(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
		mustLock(t, others.Mutex("b"))
		time.AfterFunc(time.Second, func() { c.fault.Store(&silent) })
		began := time.Now()
		_, err := lock.All(locks.Mutex("a"), locks.Mutex("b"))(short(t, 2*time.Second))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.LessOrEqual(t, time.Since(began), 3*time.Second)
	})
}

// The first lock expires while All waits for the second one.
func TestAllAfterALongWait(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]*lock.Options{"NoRenew": {NoRenew: true}, "MaxHold": {MaxHold: 10 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			virtual(t, opts, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
				other := mustLock(t, newLocker(t, s.Client(t), nil).Mutex("b"))
				time.AfterFunc(15*time.Second, func() { _ = other.Release(ctx) })
				lease := must(t)(lock.All(locks.Mutex("a"), locks.Mutex("b"))(ctx))
				began := time.Now()
				<-lease.Context(ctx).Done()
				require.InDelta(t, 10*time.Second, time.Since(began), float64(200*time.Millisecond))
			})
		})
	}
}

// An operator takes the first lock away while All waits for the second one.
func TestAllLosesALockWhileItWaits(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		other := mustLock(t, newLocker(t, s.Client(t), nil).Mutex("b"))
		time.AfterFunc(time.Second, func() { _ = locks.Mutex("a").ForceUnlock(ctx) })
		time.AfterFunc(2*time.Second, func() { _ = other.Release(ctx) })
		lease, err := lock.All(locks.Mutex("a"), locks.Mutex("b"))(ctx)
		require.NoError(t, err)
		require.True(t, lease.Held())
	})
}
