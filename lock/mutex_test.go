package lock_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestTryLock(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		n := redistest.Count(c)
		m := newLocker(t, c, nil).Mutex(name)
		lease := mustLock(t, m)
		require.Equal(t, "set", n.Commands()[0])
		require.NoError(t, uuid.Validate(lease.Token()))
		require.Equal(t, name, lease.Name())
		require.True(t, lease.Held())
		require.Equal(t, lease.Token(), owner(t, c, name))
		requireTTL(t, 10*time.Second, c.PTTL(ctx, key(name)).Val())

		requireNotAcquired(t, newLocker(t, c, nil).Mutex(name).TryLock)
		_, err := m.TryLock(ctx)
		require.EqualError(t, err, fmt.Sprintf("lock: acquire %q: not acquired", name))

		require.NoError(t, lease.Release(ctx))
		require.False(t, lease.Held())
		require.Zero(t, c.Exists(ctx, key(name)).Val())
		redistest.Eventually(t, func() bool { // the Locker may just have sent a renewal
			n.Reset()
			require.NoError(t, lease.Release(ctx), "again")
			return n.Trips() == 0
		}, "a second Release sends nothing")
	})
}

func TestErrorOfWaitNamesItsCause(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		m, reason := locks.Mutex("x"), errors.New("shutting down")
		mustLock(t, m)
		ctx, cancel := context.WithCancelCause(ctx)
		time.AfterFunc(time.Second, func() { cancel(reason) })
		_, err := m.Lock(ctx)
		require.ErrorIs(t, err, lock.ErrNotAcquired)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, reason)
		redistest.OneLine(t, err)

		_, err = m.Lock(short(t, time.Second))
		require.ErrorIs(t, err, lock.ErrNotAcquired)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestCrashedHolder(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		for _, kind := range []string{"mutex", "reader", "permit"} {
			crashed := newLocker(t, s.Client(t), nil)
			must(t)(kinds(crashed, kind)[kind](ctx))
			require.NoError(t, crashed.Close(), "it is not renewed any more")
			began := time.Now()
			must(t)(locks.Mutex(kind).Lock(ctx))
			require.GreaterOrEqual(t, time.Since(began), 10*time.Second, kind)
			require.Less(t, time.Since(began), 10*time.Second+10*time.Millisecond, kind)
		}
	})
}

func TestStatus(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		m := newLocker(t, c, nil).Mutex(name)
		status, err := m.Status(ctx)
		require.NoError(t, err)
		require.Equal(t, lock.Status{}, status)

		lease := mustLock(t, m)
		got := waiting(t, c, newLocker(t, c, nil).Mutex(name).Lock, name, 1)
		status, err = m.Status(ctx)
		require.NoError(t, err)
		requireTTL(t, 10*time.Second, status.TTL)
		status.TTL = 0
		require.Equal(t, lock.Status{Holders: 1, Holder: lease.ID(), Waiters: 1, Label: hostAndPID(t), Held: true}, status)
		require.NoError(t, lease.Release(ctx))
		require.NoError(t, (<-got).Release(ctx))
	})
}

func TestLockOfAnotherProgram(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		m := newLocker(t, c, &lock.Options{Prefix: "app:lock:"}).Mutex(name)
		for _, value := range []string{"by hand", ""} {
			require.NoError(t, c.Set(ctx, "app:lock:"+name, value, 0).Err())
			requireNotAcquired(t, m.TryLock)
			status, err := m.Status(ctx)
			require.NoError(t, err)
			require.Equal(t, 1, status.Holders)
			require.NoError(t, c.Del(ctx, "app:lock:"+name).Err())
		}
		lease := mustLock(t, m)
		require.False(t, c.SetNX(ctx, "app:lock:"+name, "by hand", time.Second).Val())
		require.NoError(t, lease.Release(ctx))
	})
}

func TestForceUnlock(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		m := newLocker(t, s.Client(t), nil).Mutex(redistest.ID())
		lease := mustLock(t, m)
		fence := fenceOf(t, lease)
		require.NoError(t, m.ForceUnlock(ctx))
		require.NoError(t, m.ForceUnlock(ctx), "it is free")
		next := mustLock(t, m)
		require.Greater(t, fenceOf(t, next), fence)

		require.ErrorIs(t, lease.Extend(ctx, time.Minute), lock.ErrLost)
		require.ErrorIs(t, context.Cause(lease.Context(ctx)), lock.ErrLost)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost, "again")
		require.True(t, next.Held())
		require.NoError(t, next.Release(ctx))
	})
}

func TestHolderLearnsOfLossAtOnce(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{TTL: time.Hour}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		operator := newLocker(t, s.Client(t), nil).Mutex("x")
		take := func(acquire lock.AcquireFunc, by func(token string) error) {
			t.Helper()
			lease := must(t)(acquire(ctx))
			held := lease.Context(ctx)
			redistest.Sleep(time.Second) // until the Locker has subscribed
			began := time.Now()
			require.NoError(t, by(lease.Token()))
			<-held.Done()
			require.Zero(t, time.Since(began))
			require.ErrorIs(t, context.Cause(held), lock.ErrLost)
		}
		for _, acquire := range kinds(locks, "x") {
			take(acquire, func(string) error { return operator.ForceUnlock(ctx) })
		}
		take(locks.Mutex("x").Lock, func(token string) error { _, err := operator.Adopt(ctx, token); return err })
	})
}

// The next holder would lose the lock if the command were repeated.
func TestForceUnlockIsNotRepeated(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		m := newLocker(t, p.Client(t), nil).Mutex(redistest.ID())
		require.NoError(t, m.ForceUnlock(ctx))
		lease := mustLock(t, m)
		p.CloseAfter(1, "evalsha")
		require.Error(t, m.ForceUnlock(ctx), "the outcome is unknown")
		require.Equal(t, 1, p.Hits())
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
	})
}
