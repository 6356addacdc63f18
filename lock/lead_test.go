package lock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// A candidate leads until its context ends.
type candidate struct {
	leads  atomic.Bool
	terms  atomic.Int32
	result chan error
}

func stand(ctx context.Context, locks *lock.Locker) *candidate {
	c := &candidate{result: make(chan error, 1)}
	go func() {
		c.result <- locks.Lead(ctx, "x", func(ctx context.Context, _ *lock.Lease) error {
			c.terms.Add(1)
			c.leads.Store(true)
			defer c.leads.Store(false)
			<-ctx.Done()
			return nil
		})
	}()
	redistest.Sleep(time.Second)
	return c
}

func TestLeadershipPassesOn(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		stopping, stop := context.WithCancel(ctx)
		a, b := stand(ctx, locks), stand(stopping, newLocker(t, s.Client(t), nil))
		require.True(t, a.leads.Load() && !b.leads.Load())
		require.NoError(t, locks.Mutex("x").ForceUnlock(ctx))
		redistest.Sleep(time.Millisecond)
		require.True(t, b.leads.Load() && !a.leads.Load())
		stop()
		require.Equal(t, context.Canceled, <-b.result)
		redistest.Sleep(time.Millisecond)
		require.True(t, a.leads.Load())
		require.NoError(t, locks.Close())
		require.Equal(t, lock.ErrClosed, <-a.result)
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

func TestLeadOutlastsOutage(t *testing.T) {
	for outage, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
			log, a := redistest.CaptureLog(t), stand(ctx, locks)
			c.fault.Store(fault)
			redistest.Sleep(5 * time.Minute)
			require.False(t, a.leads.Load())
			require.Contains(t, log.Lines()[0], outage)
			require.LessOrEqual(t, logged(log, "election failed"), 30, "one in 10 seconds")
			require.Equal(t, 1, logged(log, "the leadership was lost"))
			c.fault.Store(nil)
			redistest.Sleep(12 * time.Second)
			require.True(t, a.leads.Load())
			require.EqualValues(t, 2, a.terms.Load())

			c.fault.Store(fault)
			redistest.Sleep(time.Minute)
			require.NoError(t, locks.Close())
			require.Equal(t, lock.ErrClosed, <-a.result)
		})
	}
}

func TestLeadReturns(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		for _, want := range []error{nil, errMine, lock.ErrLost} { // the last one may come from another lock
			require.Equal(t, want, locks.Lead(ctx, "x", func(context.Context, *lock.Lease) error { return want }))
		}
		boom := func(context.Context, *lock.Lease) error { panic("boom") }
		require.Panics(t, func() { _ = locks.Lead(ctx, "x", boom) })
		require.False(t, s.Mini.Exists("lock:x"))
		require.ErrorContains(t, locks.Lead(ctx, "", boom), "the name is empty")
		require.ErrorContains(t, locks.Lead(ctx, "x", nil), "nil")
		require.ErrorIs(t, locks.Lead(mustLock(t, locks.Mutex("x")).Context(ctx), "x", boom), lock.ErrDeadlock)
		require.Equal(t, context.DeadlineExceeded, locks.Lead(short(t, time.Second), "x", boom))
	})
}

func TestLeadKeepsResultIfContextEndsDuringRelease(t *testing.T) {
	t.Parallel()
	for _, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
			require.Equal(t, errMine, locks.Lead(short(t, time.Millisecond), "x", func(context.Context, *lock.Lease) error {
				c.fault.Store(fault)
				return errMine
			}))
		})
	}
}
