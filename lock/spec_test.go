package lock_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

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

// leftInRedis returns how long a miniredis in virtual time keeps a lease.
func leftInRedis(s *redistest.Server, lease *lock.Lease) time.Duration {
	left := s.Mini.TTL(key(lease.Name()))
	if end, err := s.Mini.ZScore(holdersKey(lease.Name()), lease.Token()); err == nil && end > 0 {
		return min(left, time.Until(time.UnixMilli(int64(end))))
	}
	return left
}

func TestWaiterReportsOutageAfterTTLOfLocker(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{time.Second, time.Hour} {
		breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
			mustLock(t, others.Mutex("x"))
			time.AfterFunc(100*time.Millisecond, func() { c.fault.Store(&down) })
			began := time.Now()
			_, err := locks.Mutex("x").WithTTL(ttl).Lock(short(t, time.Minute))
			requireOutage(t, err, "connection refused", "Lock")
			require.InDelta(t, 10, time.Since(began).Seconds(), 2)
		})
	}
}

func TestLongNames(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	locks, n, longest := newLocker(t, c, nil), redistest.Count(c), strings.Repeat("é", 32<<10)
	isShort := func(err error, want string) {
		t.Helper()
		require.ErrorContains(t, err, want)
		require.Less(t, len(err.Error()), 400)
	}
	for name, want := range map[string]string{longest + "x": "must have at most 65536", "~" + longest[2:]: "begins with ~"} {
		for _, run := range operations(locks, name) {
			isShort(run(ctx), want)
		}
	}
	_, err := locks.Once("job", time.Hour).Do(ctx, longest+"x", nil)
	isShort(err, "the ID has 65537 bytes")
	_, err = locks.Once(longest+"x", time.Hour).Do(ctx, "1", nil)
	isShort(err, "the name has 65537 bytes")
	require.Zero(t, n.Trips())

	require.True(t, did(t, locks.Once("job", time.Hour), longest, nil))
	mustLock(t, locks.Mutex(longest))
	_, err = locks.Mutex(longest).TryLock(ctx)
	isShort(err, "not acquired")
}
