package lock_test

import (
	"context"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// ctx is for calls whose context does not matter.
var ctx = context.Background()

// runChild is set in a process that a test has started. It does the work of that process.
var runChild func()

func TestMain(m *testing.M) {
	if runChild != nil {
		logging.Disable()
		runChild()
	}
	_ = flag.Set("test.parallel", "4") // most of these tests wait; the flag -parallel takes precedence
	redistest.Main(m)
}

func newLocker(t testing.TB, c redispatterns.Client, opts *lock.Options) *lock.Locker {
	t.Helper()
	l, err := lock.New(c, opts)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// virtual runs fn in virtual time, with a miniredis and a Locker.
func virtual(t *testing.T, opts *lock.Options, fn func(t *testing.T, s *redistest.Server, locks *lock.Locker)) {
	t.Helper()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) { fn(t, s, newLocker(t, s.Client(t), opts)) })
}

// kinds returns how each kind of holder acquires a lock.
func kinds(l *lock.Locker, name string) map[string]lock.AcquireFunc {
	return map[string]lock.AcquireFunc{
		"mutex": l.Mutex(name).Lock, "reader": l.RWMutex(name).RLock, "permit": l.Semaphore(name, 2).Acquire,
	}
}

func key(name string) string { return "lock:" + name }

func queueKey(name string) string { return rediskey.Companion("lock:", "queue", name) }

func holdersKey(name string) string { return rediskey.Companion("lock:", "holders", name) }

func fenceKey(name string) string { return rediskey.Companion("lock:", "fence", name) }

// channelOf returns the channel of the process that has a lease.
func channelOf(lease *lock.Lease) string { return "lock:~wakeups:" + lease.Token()[:18] }

func short(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, d)
	t.Cleanup(cancel)
	return ctx
}

// operations returns every operation of the locks with the given name.
func operations(l *lock.Locker, name string) map[string]func(context.Context) error {
	m, rw, sem := l.Mutex(name), l.RWMutex(name), l.Semaphore(name, 1)
	all := map[string]func(context.Context) error{
		"Adopt":         func(ctx context.Context) error { _, err := m.Adopt(ctx, "token"); return err },
		"Status":        func(ctx context.Context) error { _, err := m.Status(ctx); return err },
		"Mutex.Release": func(ctx context.Context) error { return m.Release(ctx, "token") },
		"ForceUnlock":   m.ForceUnlock,
	}
	for op, acquire := range map[string]lock.AcquireFunc{
		"Lock": m.Lock, "TryLock": m.TryLock, "RLock": rw.RLock, "TryRLock": rw.TryRLock,
		"Acquire": sem.Acquire, "TryAcquire": sem.TryAcquire, "All": lock.All(m), "Majority": lock.Majority(m),
	} {
		all[op] = func(ctx context.Context) error { _, err := acquire(ctx); return err }
	}
	return all
}

// requireNotAcquired requires that another holder has the lock.
func requireNotAcquired(t testing.TB, acquire lock.AcquireFunc) {
	t.Helper()
	lease, err := acquire(ctx)
	require.Nil(t, lease)
	require.ErrorIs(t, err, lock.ErrNotAcquired)
}

func must(t testing.TB) func(lease *lock.Lease, err error) *lock.Lease {
	return func(lease *lock.Lease, err error) *lock.Lease {
		t.Helper()
		require.NoError(t, err)
		return lease
	}
}

// mustLock acquires a lock that is free.
func mustLock(t testing.TB, m *lock.Mutex) *lock.Lease {
	t.Helper()
	return must(t)(m.TryLock(ctx))
}

func fenceOf(t testing.TB, lease *lock.Lease) int64 {
	t.Helper()
	fence, err := lease.Fence(ctx)
	require.NoError(t, err)
	return fence
}

// owner returns the value of a lock's key, or "".
func owner(t testing.TB, c *redis.Client, name string) string {
	t.Helper()
	value, err := c.Get(ctx, key(name)).Result()
	if err != redis.Nil {
		require.NoError(t, err)
	}
	return value
}

// queued returns how many waiters stand in the queue in Redis.
func queued(c redis.Cmdable, name string) int {
	return int(c.ZCard(ctx, queueKey(name)).Val())
}

// waiting starts a call that waits, and returns when it stands in the queue as number n.
func waiting(t *testing.T, c *redis.Client, acquire lock.AcquireFunc, name string, n int) <-chan *lock.Lease {
	t.Helper()
	got := make(chan *lock.Lease, 1)
	go func() {
		lease, err := acquire(ctx)
		if err != nil {
			t.Error(err)
		}
		got <- lease
	}()
	redistest.Eventually(t, func() bool { return queued(c, name) == n }, "waiter %d stands in the queue", n)
	return got
}

// requireTTL requires that most of a time is left, since a slow machine uses up some of it.
func requireTTL(t testing.TB, of, got time.Duration, what ...any) {
	t.Helper()
	require.LessOrEqual(t, got, of, what...)
	require.Greater(t, got, of/2, what...)
}

func channels(t testing.TB, c *redis.Client, pattern string) []string {
	t.Helper()
	channels, err := c.PubSubChannels(ctx, pattern).Result()
	require.NoError(t, err)
	return channels
}

// logged returns how many records of the log contain the text.
func logged(log *redistest.Log, text string) (n int) {
	for _, line := range log.Lines() {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}
