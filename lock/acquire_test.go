package lock_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestContextEndedBeforeCall(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, _ *lock.Locker) {
		c := s.Client(t)
		locks, n := newLocker(t, c, nil), redistest.Count(c)
		ended, cancel := context.WithCancel(ctx)
		cancel()
		for range 100 {
			ops := operations(locks, "x")
			delete(ops, "Mutex.Release") // It works even then.
			for op, run := range ops {
				err := run(ended)
				require.ErrorIs(t, err, context.Canceled, op)
				require.NotErrorIs(t, err, lock.ErrNotAcquired, op)
			}
		}
		redistest.Sleep(time.Second)
		require.Empty(t, n.Commands())
	})
}

// The context ends at the moment of the acquisition.
func TestNoLeaseAfterEndOfContext(t *testing.T) {
	t.Parallel()
	for _, waits := range []bool{false, true} {
		// An errgroup passes on why another goroutine has failed.
		for _, cause := range []error{nil, lock.ErrNotAcquired, lock.ErrLost, down(ctx)} {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				ctx, cancel := context.WithCancelCause(ctx)
				locks := newLocker(t, between(t, s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
					err := send()
					if value, _ := s.Mini.Get("lock:x"); value != "" && value != "another" {
						cancel(cause)
					}
					return err
				}), nil)
				if waits {
					require.NoError(t, s.Mini.Set("lock:x", "another"))
					s.Mini.SetTTL("lock:x", time.Millisecond)
				}
				lease, err := locks.Mutex("x").Lock(ctx)
				require.ErrorIs(t, err, context.Canceled)
				require.Nil(t, lease)
				redistest.Sleep(time.Second)
				require.False(t, s.Mini.Exists("lock:x"), "%v", cause)
			})
		}
	}
}

// An impatient context ends when it is asked for the nth time.
type impatient struct {
	context.Context
	cancel context.CancelFunc
	n      atomic.Int32
}

func (c *impatient) Err() error {
	if c.n.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context.Err()
}

// The lock is released while the caller waits, and the context ends at any time.
func TestNothingIsHeldAfterEndOfContext(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		other, m := newLocker(t, s.Client(t), nil).Mutex("x"), locks.Mutex("x")
		for kind, acquire := range map[string]lock.AcquireFunc{
			"Lock": m.Lock, "RLock": locks.RWMutex("x").RLock, "All": lock.All(m, locks.Mutex("y")), "Majority": lock.Majority(m),
		} {
			for n := range int32(30) {
				held := mustLock(t, other)
				time.AfterFunc(20*time.Millisecond, func() { _ = held.Release(ctx) })
				ctx := &impatient{}
				ctx.Context, ctx.cancel = context.WithCancel(context.Background())
				ctx.n.Store(n)
				lease, err := acquire(ctx)
				if err == nil {
					require.NoError(t, lease.Release(context.Background()))
				}
				redistest.Sleep(3 * time.Second)
				require.False(t, s.Mini.Exists("lock:x"), "%s, %d: %v", kind, n, err)
				ctx.cancel()
			}
		}
	})
}

// A caller that holds a lock waits for another one. Its context ends when its lease has just expired.
func TestWaitEndsWithOuterLease(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		isOuter := func(_ context.Context, cmd redis.Cmder) bool { return cmd.Args()[1] == "lock:a" }
		c := betweenIf(t, s.Client(t), isOuter, func(_ context.Context, _ redis.Cmder, send func() error) error {
			defer redistest.Sleep(950 * time.Millisecond) // so that the lease expires before it has a timer
			return send()
		})
		locks := newLocker(t, c, &lock.Options{TTL: time.Second, NoRenew: true})
		require.NoError(t, s.Mini.Set("lock:b", "another"))
		outer := mustLock(t, locks.Mutex("a"))
		ctx, cancel := context.WithDeadline(ctx, outer.Deadline())
		defer cancel()
		_, err := locks.Mutex("b").Lock(outer.Context(ctx))
		require.ErrorIs(t, err, lock.ErrNotAcquired)
	})
}

func TestOuterLeaseIsLostDuringWait(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		a, b := locks.Mutex("a"), locks.Mutex("b")
		outer := mustLock(t, a)
		mustLock(t, b)
		time.AfterFunc(time.Second, func() { _ = a.ForceUnlock(ctx) })
		_, err := b.Lock(outer.Context(ctx))
		require.ErrorIs(t, err, lock.ErrLost)
		require.ErrorIs(t, err, lock.ErrNotAcquired)
	})
}

// Redis fails while a caller that holds one lock waits for another.
func TestOuterLeaseIsLostInAnOutage(t *testing.T) {
	t.Parallel()
	for outage, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
			mustLock(t, sound.Mutex("b"))
			outer := mustLock(t, locks.Mutex("a"))
			time.AfterFunc(5*time.Second, func() { c.fault.Store(fault) })
			_, err := locks.Mutex("b").Lock(outer.Context(ctx))
			require.ErrorIs(t, err, context.Canceled, outage)
			require.NotErrorIs(t, err, lock.ErrNotAcquired, "%s: nobody knows if it is held", outage)
		})
	}
}

// Waiters of all kinds and with different TTLs stand in one queue.
func TestFullTTLAfterWait(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		for _, opts := range []*lock.Options{nil, {NoRenew: true}, {MaxHold: time.Second}} {
			c, name := s.Client(t), redistest.ID()
			locks := newLocker(t, c, opts)
			lease := mustLock(t, locks.Mutex(name))
			ttls := []time.Duration{time.Hour, time.Minute, 24 * time.Hour, 5 * time.Minute}
			var waiters []<-chan *lock.Lease
			for i, kind := range []string{"mutex", "reader", "permit", "writer"} {
				waiters = append(waiters, waiting(t, c, kindsWithTTL(locks, name, ttls[i])[kind], name, i+1))
			}
			for i, next := range waiters {
				require.NoError(t, lease.Release(ctx))
				lease = <-next
				requireTTL(t, ttls[i], c.PTTL(ctx, key(name)).Val())
				requireTTL(t, ttls[i], time.Until(lease.Deadline()))
			}
		}
	})
}

// The waiter hears that it is its turn, but cannot extend its first lease.
func TestOutageDuringHandOver(t *testing.T) {
	t.Parallel()
	for outage, fault := range outages {
		for _, lasts := range []time.Duration{time.Second, 5 * time.Second, time.Minute} {
			breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
				held := mustLock(t, others.Mutex("x"))
				time.AfterFunc(100*time.Millisecond, func() { c.fault.Store(fault); _ = held.Release(ctx) })
				time.AfterFunc(lasts, func() { c.fault.Store(nil) })
				_, err := locks.Mutex("x").Lock(ctx)
				if lasts == time.Minute {
					requireOutage(t, err, outage, "Lock")
					return
				}
				require.NoError(t, err)
				require.Equal(t, 10*time.Second, c.Client.(*redis.Client).PTTL(ctx, key("x")).Val())
			})
		}
	}
}

// Callers with random TTLs contend while requests take random times.
func TestRandomWaitersHaveFullTTL(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var all sync.WaitGroup
		for seed := range uint64(5) {
			random := rand.New(rand.NewPCG(seed, 0))
			locks := newLocker(t, redistest.NewChaos(s.Client(t), seed, 0), &lock.Options{NoRenew: seed%2 == 0})
			all.Go(func() {
				for range 10 {
					ttl := time.Duration(30+random.IntN(600)) * time.Second
					kind := []string{"mutex", "reader", "permit"}[random.IntN(3)]
					lease := must(t)(kindsWithTTL(locks, "x", ttl)[kind](ctx))
					if left := leftInRedis(s, lease); left < ttl-5*time.Millisecond {
						t.Errorf("a %s has %v of %v", kind, left, ttl)
					}
					time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
					_ = lease.Release(ctx)
				}
			})
		}
		all.Wait()
	})
}
