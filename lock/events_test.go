package lock_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// events collects what Observe is called with.
type events struct {
	mu  sync.Mutex
	all []lock.Event
}

type traceID struct{}

func (e *events) observe(ctx context.Context, event lock.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = append(e.all, event)
}

// take returns the events since the last call.
func (e *events) take() []lock.Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := e.all
	e.all = nil
	return all
}

func TestEvents(t *testing.T) {
	t.Parallel()
	seen, outage := &events{}, "ERR out of order"
	virtual(t, &lock.Options{Observe: seen.observe}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		m := locks.Mutex("x")
		lease := mustLock(t, m)
		require.Equal(t, []lock.Event{{Kind: lock.Acquired, Name: "x", ID: lease.ID()}}, seen.take())
		_, refused := lock.Within(2*time.Second, m.Lock)(ctx)
		redistest.Sleep(time.Second) // until it has left the queue
		got := seen.take()
		require.NotContains(t, []string{"", lease.ID()}, got[0].ID)
		require.Equal(t, []lock.Event{{Kind: lock.NotAcquired, Name: "x", ID: got[0].ID, Waited: 2 * time.Second, Err: refused}}, got)
		require.NoError(t, lease.Release(ctx))
		require.NoError(t, lease.Release(ctx))
		require.Equal(t, []lock.Event{{Kind: lock.Released, Name: "x", ID: lease.ID(), Held: 3 * time.Second}}, seen.take())

		lease = mustLock(t, m)
		s.Mini.Del("lock:x")
		lost := lease.Release(ctx)
		require.ErrorIs(t, lost, lock.ErrLost)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		require.Equal(t, []lock.Event{{Kind: lock.Lost, Name: "x", ID: lease.ID(), Err: lock.ErrLost}}, seen.take()[1:])

		lease = mustLock(t, m)
		s.Mini.SetError(outage)
		redistest.Sleep(11 * time.Second)
		got = seen.take()[1:]
		require.Equal(t, lock.Failed, got[0].Kind, "a renewal")
		require.ErrorContains(t, got[0].Err, outage)
		last := got[len(got)-1]
		require.Equal(t, lock.Lost, last.Kind)
		require.InDelta(t, 10*time.Second, last.Held, float64(200*time.Millisecond))
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		require.Empty(t, seen.take(), "the loss is reported once")

		_, err := m.TryLock(ctx)
		s.Mini.SetError("")
		got = seen.take()
		require.Equal(t, []lock.Event{{Kind: lock.Failed, Name: "x", ID: got[0].ID, Err: err}}, got)
	})
}

func TestEventHasValuesOfContext(t *testing.T) {
	t.Parallel()
	var ids []any
	observe := func(ctx context.Context, _ lock.Event) { ids = append(ids, ctx.Value(traceID{})) }
	virtual(t, &lock.Options{Observe: observe}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		lease := must(t)(locks.Mutex("x").Lock(context.WithValue(ctx, traceID{}, "abc")))
		require.NoError(t, lease.Release(ctx))
		require.Equal(t, []any{"abc", "abc"}, ids)
	})
}

// A process that stands still may lose a lease before it has reported the acquisition.
func TestLossIsReportedAfterAcquisition(t *testing.T) {
	t.Parallel()
	seen := &events{}
	observe := func(ctx context.Context, e lock.Event) {
		if e.Kind == lock.Acquired {
			time.Sleep(2 * time.Second)
		}
		seen.observe(ctx, e)
	}
	virtual(t, &lock.Options{Observe: observe, TTL: time.Second, NoRenew: true}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		redistest.Sleep(time.Second)
		require.False(t, lease.Held())
		got := seen.take()
		require.Len(t, got, 2)
		require.Equal(t, lock.Acquired, got[0].Kind)
		require.Equal(t, lock.Lost, got[1].Kind)
	})
}

func TestEventKindString(t *testing.T) {
	t.Parallel()
	require.Equal(t, "not acquired", lock.NotAcquired.String())
	require.Equal(t, "failed", lock.Failed.String())
	require.Empty(t, lock.EventKind(0).String()+lock.EventKind(99).String())
}

func TestUnseenFailuresAreLoggedDespiteAnObserver(t *testing.T) {
	breaking(t, func(t *testing.T, c *breakable, _, sound *lock.Locker) {
		log := redistest.CaptureLog(t)
		locks := newLocker(t, c, &lock.Options{Observe: new(events).observe})
		mustLock(t, sound.Mutex("busy"))
		running := short(t, 15*time.Second)
		untilTheEnd := func(ctx context.Context, _ *lock.Lease) error { <-ctx.Done(); return nil }
		var all sync.WaitGroup
		all.Go(func() { _ = locks.Lead(running, "leader", untilTheEnd) })
		all.Go(func() { _ = lock.Do(running, locks.Mutex("job").Lock, untilTheEnd) })
		all.Go(func() { _, _ = locks.Mutex("busy").Lock(running) })
		lease := mustLock(t, locks.Mutex("x"))
		redistest.Sleep(100 * time.Millisecond)
		require.Empty(t, log.Lines())

		_, err := locks.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error { c.fault.Store(&broken); return nil })
		require.NoError(t, err)
		_ = lease.Release(ctx)
		for range 20 {
			require.NoError(t, must(t)(lock.Majority(locks.Mutex("a"), sound.Mutex("b"), sound.Mutex("c"))(ctx)).Release(ctx))
			redistest.Sleep(time.Millisecond)
		}
		all.Wait()
		for _, problem := range []string{
			"a renewal failed", "a release failed", "a clean-up failed", "a server of a majority failed", "election failed",
			"finished work was not recorded", "the leadership was lost", "lost before the work ended", "a poll of waiters failed",
			"the label was not stored",
		} {
			require.Contains(t, []int{1, 2}, logged(log, problem), problem)
		}
		require.Zero(t, logged(log, lease.Token()))
	})
}

func TestOutageReachesObserve(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, _, _ *lock.Locker) {
		var seen events
		locks := newLocker(t, c, &lock.Options{TTL: time.Hour, Observe: seen.observe})
		lease, ops := mustLock(t, locks.Mutex("held")), operations(locks, "x")
		delete(ops, "Status") // These two are for operators, who see the error.
		delete(ops, "ForceUnlock")
		ops["Extend"] = func(ctx context.Context) error { return lease.Extend(ctx, time.Hour) }
		ops["Once.Do"] = func(ctx context.Context) error { return ask(locks.Once("report", time.Hour), "1", "").err }
		c.fault.Store(&down)
		for op, run := range ops {
			seen.take()
			require.Error(t, run(ctx), op)
			require.True(t, slices.ContainsFunc(seen.take(), func(e lock.Event) bool { return e.Kind == lock.Failed }), op)
		}
	})
}
