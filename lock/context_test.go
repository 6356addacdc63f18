package lock_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// The network of a holder swallows everything. Its context must end before the lock is free in
// Redis, however slow this machine is.
func TestContextEndsBeforeLockIsFree(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{100 * time.Millisecond, 700 * time.Millisecond} {
		for _, kind := range []string{"mutex", "reader", "permit", "renewed", "waiter"} {
			t.Run(kind+" "+ttl.String(), func(t *testing.T) {
				t.Parallel()
				s := redistest.Real(t)
				direct, p, name := s.Client(t), s.Proxy(t), redistest.ID()
				locks := newLocker(t, p.Client(t), &lock.Options{TTL: ttl})
				acquire := kinds(locks, name)[kind]
				if acquire == nil {
					acquire = locks.Mutex(name).Lock
				}
				if kind == "waiter" {
					require.NoError(t, direct.Set(ctx, key(name), "another", 50*time.Millisecond).Err())
				}
				var lease *lock.Lease
				redistest.Eventually(t, func() bool { // a reply can take longer than the TTL
					lease, _ = acquire(ctx)
					if kind == "renewed" && lease.Held() {
						for first := lease.Deadline(); lease.Held() && lease.Deadline().Equal(first); time.Sleep(time.Millisecond) {
						}
					}
					return lease.Held()
				}, "acquired in time")
				held := lease.Context(ctx)
				p.BlackHole(true)
				defer p.BlackHole(false)
				for valid := true; valid; time.Sleep(time.Millisecond) {
					deadline := lease.Deadline()
					expires := direct.PExpireTime(ctx, key(name)).Val().Milliseconds() // by the same clock
					valid = held.Err() == nil                                          // asked last
					if expires > 0 {
						require.Less(t, deadline, time.UnixMilli(expires))
					} else {
						require.False(t, valid, "the context is valid although the lock is free")
					}
				}
				require.ErrorIs(t, context.Cause(held), lock.ErrLost)
				<-held.Done()
			})
		}
	}
}

func TestContextEndsWithItsParent(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		type mine struct{}
		lease, reason := mustLock(t, locks.Mutex("x")), errors.New("enough")
		parent, cancel := context.WithCancelCause(context.WithValue(ctx, mine{}, 1))
		held := lease.Context(parent)
		require.Equal(t, 1, held.Value(mine{}))
		child, stop := context.WithTimeout(held, time.Hour)
		defer stop()
		cancel(reason)
		require.Equal(t, reason, context.Cause(child))
		require.True(t, lease.Held())
		require.NoError(t, lease.Release(ctx))
		require.Equal(t, context.Canceled, context.Cause(lease.Context(ctx)), "after the release")
	})
}

// Timers are late after a pause of the process. Here the timer of the lease fires while the test
// asks.
func TestContextChecksClock(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		for range 100 {
			lease := mustLock(t, locks.Mutex("x"))
			held := lease.Context(ctx)
			time.Sleep(time.Until(lease.Deadline()))
			require.Error(t, held.Err())
			require.False(t, lease.Held())
			redistest.Sleep(time.Second)
		}
	})
}

func TestNestedContextsDoNotDeadlock(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	locks := newLocker(t, redistest.Mini(t).Client(t), nil)
	for i := range 100 {
		a, b := mustLock(t, locks.Mutex(fmt.Sprint("a", i))), mustLock(t, locks.Mutex(fmt.Sprint("b", i)))
		var all sync.WaitGroup
		for _, held := range []context.Context{a.Context(b.Context(ctx)), b.Context(a.Context(ctx)), a.Context(a.Context(ctx))} {
			all.Go(func() { <-held.Done() })
			all.Go(func() { _ = held.Err() })
			all.Go(func() {
				for held.Err() == nil {
					a.Context(held)
				}
			})
		}
		all.Go(func() { _ = a.Release(ctx) })
		all.Go(func() { _ = b.Release(ctx) })
		all.Wait()
	}
}

// A lease that lasts long must not collect the contexts of requests that have ended.
func TestContextsOfEndedParentsAreDropped(t *testing.T) {
	lease := mustLock(t, newLocker(t, redistest.Mini(t).Client(t), nil).Mutex("x"))
	parent, cancel := context.WithCancel(ctx)
	cancel()
	for range 10_000 {
		lease.Context(parent)
	}
	require.Less(t, testing.AllocsPerRun(1000, func() { lease.Context(parent) }), 10.0)
}
