package lock_test

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// kindsWithTTL is like kinds, for locks with a TTL of their own.
func kindsWithTTL(l *lock.Locker, name string, ttl time.Duration) map[string]lock.AcquireFunc {
	rw := l.RWMutex(name).WithTTL(ttl)
	return map[string]lock.AcquireFunc{
		"mutex": l.Mutex(name).WithTTL(ttl).Lock, "writer": rw.Lock, "reader": rw.RLock,
		"permit": l.Semaphore(name, 2).WithTTL(ttl).Acquire,
	}
}

func TestWithTTL(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		for _, ttl := range []time.Duration{12 * time.Millisecond, time.Minute} {
			for kind, acquire := range kindsWithTTL(locks, "x", ttl) {
				lease := must(t)(acquire(ctx))
				require.Equal(t, ttl, s.Mini.TTL("lock:x"), kind)
				redistest.Sleep(2 * ttl)
				require.LessOrEqual(t, s.Mini.TTL("lock:x"), ttl, kind)
				require.NoError(t, lease.Release(ctx), "%s is renewed", kind)
			}
		}
		m := locks.Mutex("x")
		for _, ttl := range []time.Duration{-1, 0, time.Microsecond, math.MaxInt64} {
			require.NoError(t, mustLock(t, m.WithTTL(ttl).WithTTL(time.Second)).Release(ctx), "the last TTL counts")
			for kind, acquire := range kindsWithTTL(locks, "x", ttl) {
				_, err := acquire(ctx)
				require.ErrorContains(t, err, "must be at least 1ms", kind)
			}
		}
		lease := mustLock(t, m)
		require.Equal(t, 10*time.Second, s.Mini.TTL("lock:x"), "the original is unchanged")
		must(t)(m.WithTTL(time.Hour).Adopt(ctx, lease.Token()))
		require.Equal(t, time.Hour, s.Mini.TTL("lock:x"))
	})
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
				isLeft(t, ttls[i], c.PTTL(ctx, key(name)).Val())
				isLeft(t, ttls[i], time.Until(lease.Deadline()))
			}
		}
	})
}

func TestFullTTLOfAllAndOnce(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c, a := s.Client(t), locks.Mutex("a")
		require.NoError(t, c.Set(ctx, key("b"), "another", 5*time.Second).Err())
		must(t)(lock.All(a, a.WithTTL(time.Minute), locks.Mutex("b"))(ctx))
		require.Equal(t, time.Minute, s.Mini.TTL("lock:a"))
		require.Equal(t, 10*time.Second, s.Mini.TTL("lock:b"))

		require.NoError(t, c.Set(ctx, onceKey("job", "1"), "another", time.Second).Err())
		var left time.Duration
		_, err := locks.Once("job", time.Hour).Do(ctx, "1", func(context.Context) error {
			left = s.Mini.TTL(onceKey("job", "1"))
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, 10*time.Second, left)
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
					isOutage(t, err, outage, "Lock")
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

// leftInRedis returns how long a miniredis in virtual time keeps a lease.
func leftInRedis(s *redistest.Server, lease *lock.Lease) time.Duration {
	left := s.Mini.TTL(key(lease.Name()))
	if end, err := s.Mini.ZScore(holdersKey(lease.Name()), lease.Token()); err == nil && end > 0 {
		return min(left, time.Until(time.UnixMilli(int64(end))))
	}
	return left
}

func TestLossIsNoticedWithoutRenewal(t *testing.T) {
	t.Parallel()
	for _, opts := range []*lock.Options{{NoRenew: true}, {MaxHold: time.Second}} {
		virtual(t, opts, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			for kind, acquire := range kinds(locks, "x") {
				for _, after := range []time.Duration{time.Second, 18 * time.Second} {
					lease := must(t)(acquire(ctx))
					require.NoError(t, lease.Extend(ctx, 30*time.Second))
					redistest.Sleep(after)
					require.Equal(t, 30*time.Second-after, s.Mini.TTL("lock:x"), "a check renews nothing")
					s.Mini.Del("lock:x")
					redistest.Sleep(10 * time.Second)
					require.False(t, lease.Held(), kind)
				}
			}
		})
	}
}

func TestWaiterReportsOutageAfterTTLOfLocker(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{time.Second, time.Hour} {
		breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
			mustLock(t, others.Mutex("x"))
			time.AfterFunc(100*time.Millisecond, func() { c.fault.Store(&down) })
			began := time.Now()
			_, err := locks.Mutex("x").WithTTL(ttl).Lock(short(t, time.Minute))
			isOutage(t, err, "connection refused", "Lock")
			require.InDelta(t, 10, time.Since(began).Seconds(), 2)
		})
	}
}
