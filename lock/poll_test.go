package lock_test

import (
	"context"
	"math"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// deafSubscriber is a client whose subscription is confirmed and then receives nothing, as if it were on
// a primary that hangs.
type deafSubscriber struct{ redispatterns.Client }

func (c deafSubscriber) Subscribe(ctx context.Context, _ ...string) *redis.PubSub {
	return c.Client.Subscribe(ctx, "nothing")
}

func TestWaitersPollFastAfterAMissedMessage(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		locks := newLocker(t, deafSubscriber{s.Client(t)}, nil)
		mustLock(t, locks.Mutex("subscribes"))
		redistest.Sleep(time.Second)
		for i, name := range []string{"a", "b", "c"} {
			lease, began := mustLock(t, others.Mutex(name)), time.Now()
			time.AfterFunc(5*time.Millisecond, func() { _ = lease.Release(ctx) })
			must(t)(locks.Mutex(name).Lock(ctx))
			if i > 0 {
				require.LessOrEqual(t, time.Since(began), 20*time.Millisecond)
			}
		}
	})
}

// No message announces an expiry, so it says nothing about the subscription.
func TestWaitersPollSlowlyAfterAnExpiry(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		c := s.Client(t)
		locks, n := newLocker(t, c, nil), redistest.Count(c)
		mustLock(t, others.Mutex("a").WithTTL(3*time.Second))
		require.NoError(t, must(t)(locks.Mutex("a").Lock(ctx)).Release(ctx))
		mustLock(t, others.Mutex("b"))
		n.Reset()
		requireNotAcquired(t, lock.Within(5*time.Second, locks.Mutex("b").Lock))
		require.Less(t, n.Trips(), 12)
	})
}

// These refusals end by themselves, but not soon enough for a new waiter.
func TestRefusalsThatEndByThemselves(t *testing.T) {
	t.Parallel()
	for refusal, failsAtOnce := range map[reply]bool{
		"MISCONF Errors writing to disk": true, "OOM command not allowed": true,
		"LOADING Redis is loading": false, "NOREPLICAS Not enough good replicas": false, "BUSY Redis is busy": false,
		"MASTERDOWN Link is down": false, "CLUSTERDOWN The cluster is down": false, "READONLY You can't write": false,
	} {
		fault := func(context.Context) error { return refusal }
		breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
			refuse := func() {
				c.fault.Store(&fault)
				time.AfterFunc(2*time.Second, func() { c.fault.Store(nil) })
			}
			got := ask(locks.Once("report", time.Hour), "1", "first", refuse)
			require.Equal(t, answer{"first", true, nil}, got, refusal)
			require.False(t, did(t, sound.Once("report", time.Hour), "1", nil), refusal)

			holder, m, earlier := mustLock(t, sound.Mutex("x")), locks.Mutex("x"), make(chan error, 1)
			go func() { earlier <- acquireAndRelease(m.Lock)(ctx) }()
			redistest.Sleep(100 * time.Millisecond)
			refuse()
			time.AfterFunc(2500*time.Millisecond, func() { _ = holder.Release(ctx) })
			began := time.Now()
			err := acquireAndRelease(m.Lock)(ctx)
			if failsAtOnce {
				require.ErrorIs(t, err, refusal)
				require.Zero(t, time.Since(began), refusal)
			} else {
				require.NoError(t, err, refusal)
			}
			require.NoError(t, <-earlier, "a waiter that is in the queue survives %s", refusal)
		})
	}
}

// This test is not parallel, because it counts the allocations of the process.
func TestHandOverCostsTheSameWithManyWaiters(t *testing.T) {
	redistest.Slow(t)
	s, _ := redistest.Own(t)
	few, many := bytesPerHandOver(t, s, 100), bytesPerHandOver(t, s, 10_000)
	t.Logf("a hand-over allocates %d bytes with 100 waiters, and %d with 10 000", few, many)
	require.LessOrEqual(t, many, 2*few)
}

// bytesPerHandOver lets callers take turns with one mutex. It returns the lowest of three averages.
func bytesPerHandOver(t *testing.T, s *redistest.Server, waiters int) uint64 {
	const handOvers = 200
	c, name := s.Client(t, redistest.ObeyContext), redistest.ID()
	locks := newLocker(t, c, &lock.Options{TTL: time.Hour})
	m, turns := locks.Mutex(name), make(chan *lock.Lease, 1)
	lease := mustLock(t, m)
	var started, all sync.WaitGroup
	defer all.Wait()
	defer locks.Close()
	join := func() {
		started.Add(1)
		all.Go(func() {
			started.Done()
			if lease, err := m.Lock(ctx); err == nil {
				turns <- lease
			}
		})
	}
	join()
	redistest.Eventually(t, func() bool { return queued(c, name) == 1 }, "the first caller waits")
	for range waiters - 1 {
		join()
	}
	started.Wait()
	lowest := uint64(math.MaxUint64)
	for range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range handOvers {
			require.NoError(t, lease.Release(ctx))
			lease = <-turns
			join()
		}
		runtime.ReadMemStats(&after)
		lowest = min(lowest, (after.TotalAlloc-before.TotalAlloc)/handOvers)
	}
	return lowest
}
