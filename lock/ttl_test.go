package lock_test

import (
	"math"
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
			m.WithTTL(ttl)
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
