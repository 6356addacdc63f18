package lock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestCloseEndsLeasesAndWaits(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		m := locks.Mutex("x")
		lease, group := mustLock(t, m), must(t)(lock.All(locks.Mutex("a"), locks.Mutex("b"))(ctx))
		held, all, waited := lease.Context(ctx), group.Context(ctx), make(chan error)
		for range 3 {
			go func() { _, err := m.Lock(ctx); waited <- err }()
		}
		redistest.Sleep(time.Second)
		require.Equal(t, 3, queued(s.Client(t), "x"))
		require.NoError(t, locks.Close())
		for range 3 {
			require.ErrorIs(t, <-waited, lock.ErrClosed)
		}
		require.Zero(t, queued(s.Client(t), "x"))
		require.Equal(t, lock.ErrClosed, context.Cause(held))
		<-all.Done()
		require.Equal(t, lock.ErrClosed, context.Cause(all))
		require.ErrorIs(t, lease.Extend(ctx, time.Hour), lock.ErrClosed)

		require.True(t, s.Mini.Exists("lock:a"), "the work under it may not have stopped yet")
		require.NoError(t, group.Release(ctx))
		require.False(t, s.Mini.Exists("lock:a") || s.Mini.Exists("lock:b"))
		redistest.Sleep(8 * time.Second)
		require.True(t, s.Mini.Exists("lock:x"))
		redistest.Sleep(2 * time.Second)
		require.False(t, s.Mini.Exists("lock:x"), "it expires")
	})
}

func TestCallsAfterClose(t *testing.T) {
	t.Parallel()
	locks := newLocker(t, redistest.Mini(t).Client(t), nil)
	require.NoError(t, locks.Close())
	require.NoError(t, locks.Close())
	for op, run := range operations(locks, "x") {
		require.ErrorIs(t, run(ctx), lock.ErrClosed, op)
	}
}

func TestDoReleasesOnClose(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		time.AfterFunc(time.Second, func() { _ = locks.Close() })
		err := lock.Do(ctx, locks.Mutex("x").Lock, func(ctx context.Context, _ *lock.Lease) error {
			<-ctx.Done()
			return context.Cause(ctx)
		})
		require.Equal(t, lock.ErrClosed, err)
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

// The reply to an acquisition arrives after Close, so the lock has no holder.
func TestCloseDuringAcquisition(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"mutex", "reader", "waiter"} {
		virtual(t, nil, func(t *testing.T, s *redistest.Server, _ *lock.Locker) {
			locks := newLocker(t, between(t, s.Client(t), delayReply(time.Second)), &lock.Options{TTL: time.Hour})
			acquire, closeAfter := kinds(locks, "x")[kind], 500*time.Millisecond
			if kind == "waiter" {
				require.NoError(t, s.Mini.Set("lock:x", "another"))
				s.Mini.SetTTL("lock:x", 500*time.Millisecond)
				acquire, closeAfter = locks.Mutex("x").Lock, 1500*time.Millisecond // during its first poll
			}
			result := make(chan error, 1)
			go func() { _, err := acquire(ctx); result <- err }()
			redistest.Sleep(closeAfter)
			require.Greater(t, s.Mini.TTL("lock:x"), time.Second, "%s was acquired", kind)
			go locks.Close()
			redistest.Sleep(time.Second)
			require.False(t, s.Mini.Exists("lock:x"), "%s was released before it could expire", kind)
			require.ErrorIs(t, <-result, lock.ErrClosed, kind)
			redistest.Sleep(10 * time.Second)
			require.False(t, s.Mini.Exists("lock:x"), kind)
		})
	}
}

// A Locker releases a lock if a message says that it holds it without a caller. After Close, there can
// still be work under that lock.
func TestMessageAfterClose(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, busy := s.Client(t), make(chan struct{})
		locks := newLocker(t, c, &lock.Options{Observe: func(_ context.Context, e lock.Event) {
			if e.Kind == lock.Lost {
				<-busy
			}
		}})
		lease := mustLock(t, locks.Mutex("x"))
		mustLock(t, locks.Mutex("y"))
		redistest.Sleep(time.Second)
		require.NoError(t, locks.Mutex("y").ForceUnlock(ctx)) // the next message has to wait
		require.NoError(t, c.Publish(ctx, channelOf(lease), "held "+lease.Token()+" lock:x").Err())
		redistest.Sleep(time.Second)
		closed := make(chan error)
		go func() { closed <- locks.Close() }()
		redistest.Sleep(time.Second)
		close(busy)
		require.NoError(t, <-closed)
		require.Equal(t, lease.Token(), owner(t, c, "x"))
	})
}
