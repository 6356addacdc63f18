package lock_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestBadInput(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	locks, other, n := newLocker(t, c, nil), newLocker(t, c, nil), redistest.Count(c)
	for name, want := range map[string]string{"": "the name is empty", "~x": "begins with ~"} {
		for op, run := range operations(locks, name) {
			require.ErrorContains(t, run(ctx), want, op)
		}
	}
	m := locks.Mutex("x")
	failed := func(_ any, err error) error { return err }
	for _, bad := range []struct {
		want string
		err  error
	}{
		{"the number of permits is 0, must be at least 1", failed(locks.Semaphore("x", 0).Acquire(ctx))},
		{"the token is empty", failed(m.Adopt(ctx, ""))},
		{"the name or the ID is empty", failed(locks.Once("", time.Hour).Do(ctx, "x", nil))},
		{"the name or the ID is empty", failed(locks.Once("a", time.Hour).Do(ctx, "", nil))},
		{"the name contains a colon", failed(locks.Once("a:b", time.Hour).Do(ctx, "x", nil))},
		{"must be at least 1ms", failed(locks.Once("a", 0).Do(ctx, "x", nil))},
		{"nil", failed(locks.Once("a", time.Hour).Do(ctx, "x", nil))},
		{"nil", lock.Do(ctx, nil, nil)},
		{"nil", lock.Do(ctx, m.Lock, nil)},
		{"nil", failed(lock.Within(time.Second, nil)(ctx))},
		{"no mutexes", failed(lock.All()(ctx))},
		{"no mutexes", failed(lock.Majority()(ctx))},
		{"nil", failed(lock.All(nil)(ctx))},
		{"nil", failed(lock.Majority(nil)(ctx))},
		{`two mutexes of different Lockers have the key "lock:x"`, failed(lock.All(m, other.Mutex("x"))(ctx))},
	} {
		require.ErrorContains(t, bad.err, bad.want)
	}
	require.Zero(t, n.Trips())

	lease := mustLock(t, m)
	n.Reset()
	for _, ttl := range []time.Duration{-1, 0, time.Millisecond - 1, math.MaxInt64} {
		require.ErrorContains(t, lease.Extend(ctx, ttl), "must be at least 1ms and at most")
	}
	require.Zero(t, n.Trips())
	require.True(t, lease.Held())
}

func TestKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		locks := newLocker(t, c, nil)
		ops, lease := operations(locks, name), mustLock(t, locks.Mutex(name))
		ops["Extend"] = func(ctx context.Context) error { return lease.Extend(ctx, time.Second) }
		ops["Release"] = lease.Release
		delete(ops, "Majority") // it tries again
		require.NoError(t, c.Del(ctx, key(name)).Err())
		require.NoError(t, c.RPush(ctx, key(name), "theirs").Err())
		for _, op := range []string{"Extend", "Release"} {
			require.ErrorContains(t, ops[op](ctx), "WRONGTYPE", op)
			delete(ops, op)
		}
		for op, run := range ops {
			err := run(ctx)
			require.ErrorContains(t, err, "WRONGTYPE", op)
			require.ErrorContains(t, err, name, op)
			require.NotErrorIs(t, err, lock.ErrNotAcquired, op)
			require.NotErrorIs(t, err, lock.ErrLost, op)
		}
		require.Equal(t, []string{"theirs"}, c.LRange(ctx, key(name), 0, -1).Val())
	})
}

func TestQueueKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		require.NoError(t, c.Set(ctx, queueKey(name), "theirs", time.Hour).Err())
		m := newLocker(t, c, nil).Mutex(name)
		lease := mustLock(t, m)
		_, err := m.Lock(ctx)
		require.ErrorContains(t, err, "WRONGTYPE")
		require.NoError(t, lease.Release(ctx))
		require.Empty(t, owner(t, c, name))
		require.Equal(t, "theirs", c.Get(ctx, queueKey(name)).Val())
	})
}

// A name is rejected, or all keys of its lock are in one slot.
func FuzzName(f *testing.F) {
	for _, name := range redistest.Hostile() {
		f.Add(name)
	}
	c := redistest.Mini(f).Client(f, func(o *redis.Options) { o.ReadTimeout = redistest.Patience }) // for a megabyte
	locks := newLocker(f, c, &lock.Options{NoRenew: true, TTL: time.Hour})
	f.Fuzz(func(t *testing.T, name string) {
		lease, err := locks.Mutex(name).TryLock(ctx)
		if rediskey.CheckName(name) != nil || len(name) > 64<<10 {
			require.Error(t, err)
			redistest.OneLine(t, err)
			return
		}
		require.NoError(t, err)
		fenceOf(t, lease)
		require.ElementsMatch(t, []string{key(name), fenceKey(name)}, keysWithoutLabels(c))
		_, err = locks.RWMutex(name).TryRLock(ctx)
		require.ErrorIs(t, err, lock.ErrNotAcquired)
		redistest.OneLine(t, err)
		require.NoError(t, lease.Release(ctx))
		permit := must(t)(locks.Semaphore(name, 2).TryAcquire(ctx))
		for _, k := range keysWithoutLabels(c) {
			require.Equal(t, rediskey.Slot(key(name)), rediskey.Slot(k), k)
		}
		require.NoError(t, permit.Release(ctx))
		c.Del(ctx, fenceKey(name))
		require.Empty(t, keysWithoutLabels(c))
	})
}

// Only the holder's token changes anything.
func FuzzAdopt(f *testing.F) {
	for _, token := range append(redistest.Hostile(), uuid.Nil.String(), "readers", "permits", "done") {
		f.Add(token)
	}
	c := redistest.Mini(f).Client(f)
	locks := newLocker(f, c, &lock.Options{NoRenew: true})
	for _, kind := range []string{"mutex", "reader", "permit"} {
		must(f)(kinds(locks, kind)[kind](ctx))
	}
	owner := c.Get(ctx, key("mutex")).Val()
	f.Fuzz(func(t *testing.T, token string) {
		if token == owner {
			return
		}
		for _, name := range []string{"mutex", "reader", "permit", "free"} {
			_, err := locks.Mutex(name).Adopt(ctx, token)
			require.Error(t, err)
			redistest.OneLine(t, err)
		}
		require.Equal(t, owner, c.Get(ctx, key("mutex")).Val())
		require.EqualValues(t, 3, c.Exists(ctx, key("mutex"), key("reader"), key("permit"), key("free")).Val())
	})
}

// Another program has written to the keys of a lock. No value breaks a call, and a fence remains a
// number that a database can compare.
func FuzzStored(f *testing.F) {
	for _, text := range redistest.Hostile() {
		f.Add(text, text, true)
		f.Add("", text, false)
	}
	f.Add("", "9007199254740991", false)
	f.Add("", "-1", false)
	c := redistest.Mini(f).Client(f)
	m := newLocker(f, c, &lock.Options{NoRenew: true}).Mutex("x")
	f.Fuzz(func(t *testing.T, owner, fence string, held bool) {
		require.NoError(t, c.Set(ctx, fenceKey("x"), fence, 0).Err())
		require.NoError(t, c.Del(ctx, key("x")).Err())
		if held {
			require.NoError(t, c.Set(ctx, key("x"), owner, 0).Err())
		}
		if status, err := m.Status(ctx); err == nil && owner != "readers" && owner != "permits" {
			require.Equal(t, held, status.Holders == 1)
		}
		lease, err := m.TryLock(ctx)
		require.Equal(t, held, err != nil)
		if err != nil {
			redistest.OneLine(t, err)
			return
		}
		if n, err := lease.Fence(ctx); err == nil {
			require.Positive(t, n)
			require.Less(t, n, int64(1)<<53)
		} else {
			redistest.OneLine(t, err)
		}
		require.NoError(t, lease.Release(ctx))
	})
}

// A message without the right token does not change who holds a lock.
func FuzzMessage(f *testing.F) {
	for _, text := range redistest.Hostile() {
		f.Add(text, text, text)
	}
	f.Add("1", uuid.Nil.String(), "lock:x")
	f.Add("lost", uuid.Nil.String(), "lock:x")
	f.Add("held", "readers", "lock:x")
	c := redistest.Mini(f).Client(f)
	ctx, cancel := context.WithCancel(ctx)
	locks := newLocker(f, c, &lock.Options{TTL: time.Hour, NoRenew: true})
	lease := must(f)(locks.Mutex("x").Lock(ctx))
	waited := make(chan error, 1)
	go func() { _, err := locks.Mutex("x").Lock(ctx); waited <- err }()
	f.Cleanup(func() { // before the Locker's
		cancel()
		require.ErrorIs(f, <-waited, lock.ErrNotAcquired)
	})
	channel := channelOf(lease)
	redistest.Eventually(f, func() bool { return len(channels(f, c, channel)) == 1 && queued(c, "x") == 1 }, "it listens and waits")
	f.Fuzz(func(t *testing.T, word, token, key string) {
		for _, message := range []string{word, word + " " + token + " " + key, word + " " + lease.Token()[:18] + token + " " + key} {
			require.NoError(t, c.Publish(ctx, channel, message).Err())
		}
		require.Empty(t, waited, "the waiter still waits")
		require.True(t, lease.Held())
	})
}
