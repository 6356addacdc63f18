package lock_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

const shortOutage = 2 * time.Second

// An outageTest has a Locker behind a network that can fail, and a crowd of callers.
type outageTest struct {
	*testing.T
	server  *redistest.Server
	network *redistest.Network
	kind    redistest.Outage
	callers int
	locks   *lock.Locker
	sound   *lock.Locker // It bypasses the network.
}

// inEachOutage runs fn in virtual time for each kind of outage: with a few callers, and as a slow test
// with hundreds.
func inEachOutage(t *testing.T, fn func(o outageTest)) {
	t.Parallel()
	for _, callers := range []int{6, 200} {
		for _, kind := range redistest.Outages {
			t.Run(fmt.Sprint(kind, "/", callers), func(t *testing.T) {
				if callers > 100 {
					redistest.Slow(t)
				}
				opts := &lock.Options{TTL: 5 * time.Minute} // Nothing is freed by expiring.
				virtual(t, opts, func(t *testing.T, s *redistest.Server, sound *lock.Locker) {
					n := s.Network(t)
					fn(outageTest{t, s, n, kind, callers, newLocker(t, n.Client(t, redistest.ObeyContext), opts), sound})
				})
			})
		}
	}
}

func (o outageTest) interrupt() <-chan struct{} { return o.network.Interrupt(o.kind, shortOutage) }

// start calls fn for each caller at once. The result waits for them.
func (o outageTest) start(fn func(i int)) (wait func()) {
	var all sync.WaitGroup
	for i := range o.callers {
		all.Go(func() { fn(i) })
	}
	return all.Wait
}

// requireFreeWithin requires that no lock or permit is held after d.
func (o outageTest) requireFreeWithin(d time.Duration) {
	o.Helper()
	redistest.Sleep(d)
	for _, key := range o.server.Mini.Keys() {
		require.True(o, strings.HasPrefix(key, "lock:~label:"), "%s is left", key)
	}
}

// anyKind returns one of the ways to acquire a lock with the given name.
func anyKind(locks *lock.Locker, name string, i int) lock.AcquireFunc {
	all := []lock.AcquireFunc{
		locks.Mutex(name).Lock, locks.RWMutex(name).RLock, locks.Semaphore(name, 2).Acquire, lock.All(locks.Mutex(name)),
	}
	return all[i%len(all)]
}

func TestWaitersOutlastShortOutage(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		first := mustLock(o, o.sound.Mutex("x"))
		var inside, writers atomic.Int32
		wait := o.start(func(i int) {
			assert.NoError(o, lock.Do(ctx, anyKind(o.locks, "x", i), func(context.Context, *lock.Lease) error {
				inside.Add(1)
				defer inside.Add(-1)
				if i%4 == 0 || i%4 == 3 {
					writers.Add(1)
					defer writers.Add(-1)
				}
				time.Sleep(time.Millisecond)
				assert.False(o, writers.Load() > 0 && inside.Load() > 1, "a writer is not alone")
				return nil
			}))
		})
		redistest.Sleep(500 * time.Millisecond)
		ended := o.interrupt()
		require.NoError(o, first.Release(ctx), "the lock is handed over during the outage")
		<-ended
		began := time.Now()
		wait()
		require.Less(o, time.Since(began), 3*time.Second)
		o.requireFreeWithin(5 * time.Second)
	})
}

func TestWaitersForWorkOutlastShortOutage(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		var wait func()
		var ended <-chan struct{}
		first := ask(o.sound.Once("report", time.Hour), "1", "first", func() {
			wait = o.start(func(int) {
				assert.Equal(o, answer{"first", false, nil}, ask(o.locks.Once("report", time.Hour), "1", "second"))
			})
			redistest.Sleep(500 * time.Millisecond)
			ended = o.interrupt()
		})
		require.Equal(o, answer{"first", true, nil}, first)
		<-ended
		began := time.Now()
		wait()
		require.Less(o, time.Since(began), 2*time.Second)
	})
}

func TestFinishedWorkOutlastsShortOutage(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		finish := make(chan struct{})
		wait := o.start(func(i int) {
			got := ask(o.locks.Once("mail", time.Hour), fmt.Sprint(i), "sent", func() { <-finish })
			assert.Equal(o, answer{"sent", true, nil}, got)
		})
		redistest.Sleep(500 * time.Millisecond)
		began := time.Now()
		o.interrupt()
		close(finish)
		wait()
		require.Less(o, time.Since(began), shortOutage+1500*time.Millisecond)
		for i := range o.callers {
			status, err := o.sound.Once("mail", time.Hour).Status(ctx, fmt.Sprint(i))
			require.NoError(o, err)
			require.True(o, status.Done, i)
		}
	})
}

func TestAbandonedAcquisitionsAreReleasedAfterShortOutage(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		c := o.network.Client(o, redistest.ObeyContext)
		redistest.FillPool(o, c, o.callers) // Otherwise a stall would stop the callers at their handshakes.
		locks := newLocker(o, c, &lock.Options{TTL: 5 * time.Minute})
		require.NoError(o, must(o)(locks.Semaphore("loads the scripts", 1).Acquire(ctx)).Release(ctx))
		ended := o.interrupt()
		o.start(func(i int) {
			_, err := lock.Within(time.Second, anyKind(locks, fmt.Sprint(i), i))(ctx)
			assert.Error(o, err)
			assert.NotErrorIs(o, err, lock.ErrNotAcquired)
		})()
		<-ended
		o.requireFreeWithin(2 * time.Second)
	})
}

func TestReleasesOutlastShortOutage(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		leases := make([]*lock.Lease, o.callers)
		for i := range leases {
			leases[i] = must(o)(anyKind(o.locks, fmt.Sprint(i), i)(ctx))
		}
		ended := o.interrupt()
		o.start(func(i int) {
			hangsUp := short(o, time.Duration(1+i%3*1000)*time.Millisecond)
			if i%8 == 0 {
				assert.NotErrorIs(o, o.locks.Mutex(fmt.Sprint(i)).Release(hangsUp, leases[i].Token()), lock.ErrLost)
			} else {
				assert.NotErrorIs(o, leases[i].Release(hangsUp), lock.ErrLost)
			}
		})()
		<-ended
		o.requireFreeWithin(5 * time.Second)
	})
}

func TestLeadersOutlastShortOutage(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		var terms, leaders atomic.Int32
		running, stop := context.WithCancel(ctx)
		ended := o.interrupt()
		wait := o.start(func(i int) {
			_ = o.locks.Lead(running, fmt.Sprint(i%2), func(ctx context.Context, _ *lock.Lease) error {
				terms.Add(1)
				leaders.Add(1)
				defer leaders.Add(-1)
				<-ctx.Done()
				return nil
			})
		})
		<-ended
		redistest.Sleep(2 * time.Second)
		require.EqualValues(o, 2, leaders.Load(), "the election has ended")
		<-o.interrupt()
		redistest.Sleep(time.Second)
		require.EqualValues(o, 2, leaders.Load())
		require.EqualValues(o, 2, terms.Load(), "the leaders have stayed")
		stop()
		wait()
		o.requireFreeWithin(5 * time.Second)
	})
}

func TestMajorityOutlastsShortOutageOfAServer(t *testing.T) {
	inEachOutage(t, func(o outageTest) {
		// The prefixes make three independent locks of one server. Only the first is behind the network.
		mutexes := []*lock.Mutex{o.locks.Mutex("x")}
		for _, prefix := range []string{"b:", "c:"} {
			c := o.server.Client(o, func(opts *redis.Options) { opts.ContextTimeoutEnabled = true })
			mutexes = append(mutexes, newLocker(o, c, &lock.Options{Prefix: prefix}).Mutex("x"))
		}
		began := time.Now()
		o.interrupt()
		var inside atomic.Int32
		o.start(func(i int) {
			time.Sleep(time.Duration(i/2) * 20 * time.Millisecond) // They arrive in pairs, which split the vote.
			assert.NoError(o, lock.Do(ctx, lock.Majority(mutexes...), func(context.Context, *lock.Lease) error {
				assert.EqualValues(o, 1, inside.Add(1))
				time.Sleep(time.Millisecond)
				inside.Add(-1)
				return nil
			}))
		})()
		require.Less(o, time.Since(began), shortOutage+2*time.Second)
		redistest.Sleep(10 * time.Second)
		require.False(o, o.server.Mini.Exists("lock:x"))
	})
}
