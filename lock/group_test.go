package lock_test

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestAllIsLostWithOneOfItsLocks(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := must(t)(lock.All(locks.Mutex("a"), locks.Mutex("b"))(ctx))
		held := lease.Context(ctx)
		require.NoError(t, locks.Mutex("b").ForceUnlock(ctx))
		<-held.Done()
		require.ErrorIs(t, context.Cause(held), lock.ErrLost)
		require.False(t, lease.Held())
		require.True(t, s.Mini.Exists("lock:a"), "the work under it may not have stopped yet")
		redistest.Sleep(10 * time.Second)
		require.False(t, s.Mini.Exists("lock:a"), "it is not renewed forever")
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
	})
}

// One server has lost the lock, and another one fails for a moment. The majority still has it.
func TestMajorityIsNotLostWithOneServer(t *testing.T) {
	t.Parallel()
	nodes(t, 3, func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
		lease := must(t)(lock.Majority(mutexes()...)(ctx))
		redistest.Sleep(time.Second)
		nodes[0].fault.Store(&down)
		redistest.Sleep(15 * time.Second)
		nodes[1].fault.Store(&down)
		for op, err := range map[string]error{"Extend": lease.Extend(ctx, time.Minute), "Release": lease.Release(ctx)} {
			require.ErrorIs(t, err, syscall.ECONNREFUSED, op)
			require.NotErrorIs(t, err, lock.ErrLost, op)
		}
		nodes[0].fault.Store(nil)
		nodes[1].fault.Store(nil)
	})
}

// Lock notices that a lease has expired, because it looks for a deadlock before the timer fires.
func TestObserveUsesGroup(t *testing.T) {
	t.Parallel()
	var group *lock.Lease
	var ids []string
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		locks := newLocker(t, between(t, s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			defer redistest.Sleep(95 * time.Millisecond) // so that the lease expires before it has a timer
			return send()
		}), &lock.Options{TTL: 100 * time.Millisecond, NoRenew: true, Observe: func(_ context.Context, e lock.Event) {
			if e.Kind == lock.Lost {
				ids = append(ids, group.ID())
			}
		}})
		m := locks.Mutex("x")
		group = must(t)(lock.All(m)(ctx))
		held := context.WithoutCancel(group.Context(ctx))
		redistest.Sleep(time.Until(group.Deadline()))
		_, _ = lock.Within(time.Millisecond, m.Lock)(held)
		require.Equal(t, []string{group.ID()}, ids)
	})
}
