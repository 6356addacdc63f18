package lock_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// A cost is what an operation may cost at most, on a plain client.
type cost struct {
	op     string
	trips  int
	allocs float64
	setUp  func(t testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error
}

// acquireAndRelease returns a function that does so.
func acquireAndRelease(acquire lock.AcquireFunc) func(ctx context.Context) error {
	return func(ctx context.Context) error {
		lease, err := acquire(ctx)
		if err != nil {
			return err
		}
		return lease.Release(ctx)
	}
}

var costs = []cost{
	{"Lock and Release", 2, 50, func(_ testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error {
		return func(ctx context.Context) error { return acquireAndRelease(locks.Mutex(name).Lock)(ctx) }
	}},
	{"TryLock refused", 2, 42, func(t testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error {
		m := locks.Mutex(name)
		mustLock(t, m)
		return func(ctx context.Context) error {
			_, err := m.TryLock(ctx)
			if errors.Is(err, lock.ErrNotAcquired) {
				return nil
			}
			return err
		}
	}},
	{"Extend", 1, 23, func(t testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error {
		lease := mustLock(t, locks.Mutex(name))
		return func(ctx context.Context) error { return lease.Extend(ctx, time.Hour) }
	}},
	{"Status", 1, 33, func(t testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error {
		m := locks.Mutex(name)
		mustLock(t, m)
		return func(ctx context.Context) error { _, err := m.Status(ctx); return err }
	}},
	{"RLock and Release", 2, 41, func(_ testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error {
		return acquireAndRelease(locks.RWMutex(name).RLock)
	}},
	{"Acquire and Release", 2, 41, func(_ testing.TB, locks *lock.Locker, name string) func(ctx context.Context) error {
		return acquireAndRelease(locks.Semaphore(name, 2).Acquire)
	}},
}

// These operations take more than one round trip, as docs/keys.md says.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		c := s.Client(t)
		locks, n := newLocker(t, c, nil), redistest.Count(c)
		for _, name := range []string{"loads the scripts", "x"} {
			takes := func(trips int, op string, run func()) {
				n.Reset()
				run()
				if name == "x" {
					require.Equal(t, trips, n.Trips(), op)
				}
			}
			m, once, lease := locks.Mutex(name), locks.Once("job", time.Hour), mustLock(t, others.Mutex(name))
			takes(2, "Status of another's mutex", func() { labelOf(t, m) })
			time.AfterFunc(10*time.Millisecond, func() { _ = lease.Release(ctx) })
			takes(3+1, "a wait and its release", func() { require.NoError(t, acquireAndRelease(m.Lock)(ctx)) })
			takes(2+1, "soon after a wait", func() { require.NoError(t, acquireAndRelease(m.Lock)(ctx)) })
			takes(2, "the first Result", func() { ask(once, name, "first") })
			takes(2, "a replayed Result", func() { ask(once, name, "second") })
			takes(1, "Forget", func() { require.NoError(t, once.Forget(ctx, name)) })
		}
	})
}

func TestCosts(t *testing.T) {
	redistest.Slow(t)
	for _, cost := range costs {
		t.Run(cost.op, func(t *testing.T) {
			c := redistest.Real(t).Client(t, func(o *redis.Options) { o.ContextTimeoutEnabled = true })
			locks := newLocker(t, c, &lock.Options{TTL: time.Hour}) // so that no renewal is counted
			call := cost.setUp(t, locks, redistest.ID())
			op := func() error { return redistest.Fresh(call) }
			require.NoError(t, op(), "the scripts are loaded")
			if !redistest.Race {
				allocs := redistest.Allocs(t, op)
				t.Logf("%v allocations", allocs)
				require.LessOrEqual(t, allocs, cost.allocs)
			}
			n := redistest.Count(c)
			redistest.Eventually(t, func() bool { // the Locker may renew a lease meanwhile, once it has subscribed
				n.Reset()
				require.NoError(t, op())
				return n.Trips() == cost.trips
			}, fmt.Sprint(cost.trips, " round trips"))
		})
	}
}

// TestManyLeasesAreRenewed uses 20 leases in virtual time, or 10 000 on Redis with
// REDISPATTERNS_LONG=1.
func TestManyLeasesAreRenewed(t *testing.T) {
	t.Parallel()
	if redistest.Long() > 3*time.Second {
		s, _ := redistest.Own(t)
		renewMany(t, s, 10_000)
		return
	}
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) { renewMany(t, s, 20) })
}

func renewMany(t *testing.T, s *redistest.Server, many int) {
	t.Helper()
	c, direct := s.Client(t), s.Client(t)
	n, locks := redistest.Count(c), newLocker(t, c, &lock.Options{TTL: 3 * time.Second})
	leases := make([]*lock.Lease, many)
	var all sync.WaitGroup
	for part := range 10 {
		all.Go(func() {
			for i := part; i < many; i += 10 {
				leases[i] = mustLock(t, locks.Mutex(strconv.Itoa(i)))
			}
		})
	}
	all.Wait()
	require.NoError(t, c.ScriptFlush(ctx).Err())
	n.Reset()
	began := time.Now()
	time.Sleep(10 * time.Second)
	took, renewals, trips := time.Since(began).Seconds(), len(n.Commands()), n.Trips()
	t.Logf("%d leases of 3s over %.1fs: %d renewals in %d round trips", many, took, renewals, trips)
	for i, lease := range leases {
		require.NoError(t, lease.Context(ctx).Err(), context.Cause(lease.Context(ctx)))
		require.Equal(t, lease.Token(), owner(t, direct, strconv.Itoa(i)))
	}
	require.LessOrEqual(t, float64(renewals), 2*took*float64(many), "two a lease and second")
	require.Less(t, trips, renewals/5)
}

// A thousand callers wait for one lock, or for a thousand. This test is not parallel, because it
// counts the goroutines of the process.
func TestThousandWaiters(t *testing.T) {
	redistest.Slow(t)
	const many = 1000
	for names, standing := range map[int]int{1: 100, many: 1} { // standing is the length of each queue in Redis
		s, _ := redistest.Own(t)
		c := s.Client(t)
		holder, leases := newLocker(t, c, &lock.Options{TTL: time.Hour}), make([]*lock.Lease, names)
		for i := range leases {
			leases[i] = mustLock(t, holder.Mutex(strconv.Itoa(i)))
		}
		redistest.Eventually(t, func() bool { return len(channels(t, c, "*")) == 1 }, "the holder listens")
		goroutines := runtime.NumGoroutine()
		crowded := s.Client(t, func(o *redis.Options) { o.ClientName, o.PoolSize, o.ContextTimeoutEnabled = "crowd", 20, true })
		n, locks := redistest.Count(crowded), newLocker(t, crowded, &lock.Options{TTL: time.Hour})
		var all sync.WaitGroup
		for i := range many {
			all.Go(func() {
				lease, err := locks.Mutex(strconv.Itoa(i % names)).Lock(ctx)
				if err == nil {
					err = lease.Release(ctx)
				}
				if err != nil && !errors.Is(err, lock.ErrLost) { // a slow machine can lose the lease
					t.Error(err)
				}
			})
		}
		for i := range names {
			redistest.Eventually(t, func() bool { return queued(c, strconv.Itoa(i)) == standing }, "%d wait for lock %d", standing, i)
		}
		n.Reset()
		began := time.Now()
		s.Advance(t, time.Second)
		polls := float64(len(n.Commands())) / time.Since(began).Seconds()
		connections, running := strings.Count(c.ClientList(ctx).Val(), " name=crowd "), runtime.NumGoroutine()-goroutines
		n.Reset()
		began = time.Now()
		for _, lease := range leases {
			require.NoError(t, lease.Release(ctx))
		}
		all.Wait()
		took := time.Since(began).Seconds()
		t.Logf("%d names: %.0f commands a second, %d connections and %d goroutines while they wait; then %d commands",
			names, polls, connections, running, len(n.Commands()))
		require.LessOrEqual(t, polls, 2.0*float64(names)+5)
		require.LessOrEqual(t, connections, 21, "the pool and the subscription")
		require.LessOrEqual(t, running, 2*many+100, "the callers, and a poll for each name at most")
		require.Less(t, float64(len(n.Commands())), 5*many+2*took*float64(names), "some polls go on")

		require.NoError(t, locks.Close())
		require.NoError(t, crowded.Close())
		redistest.Eventually(t, func() bool {
			left := channels(t, c, "*") // the holder unsubscribes too once it has been idle for long enough
			return len(left) == 0 || (len(left) == 1 && left[0] == channelOf(leases[0]))
		}, "at most the holder's channel is left")
		redistest.Eventually(t, func() bool { return runtime.NumGoroutine() < goroutines+many/100 }, "the waiters' goroutines end")
		redistest.Eventually(t, func() bool { return len(keysWithoutLabels(c)) == 0 }, "nothing is left in Redis")
	}
}

func BenchmarkOperations(b *testing.B) {
	for _, cost := range costs {
		b.Run(cost.op, func(b *testing.B) {
			c := redistest.Real(b).Client(b, func(o *redis.Options) { o.ContextTimeoutEnabled = true })
			call := cost.setUp(b, newLocker(b, c, nil), redistest.ID())
			op := func() error { return redistest.Fresh(call) }
			b.ReportAllocs()
			for b.Loop() {
				if err := op(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
