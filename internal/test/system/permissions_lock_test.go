package system_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// term is the TTL of locks. It is longer than a pause of a busy machine, and short enough that a
// run without permissions soon ends.
const term = 4 * time.Second

func locks(c *calls, client redispatterns.Client) {
	l, err := lock.New(client, &lock.Options{TTL: term})
	c.did("New", err)
	defer func() { _ = l.Close() }()
	for _, name := range []string{redistest.ID(), redistest.ID() + "{tag}"} {
		useMutex(c, l.Mutex(name), name)
		useShared(c, l.RWMutex(name), l.Semaphore(name+"s", 1), name)
		useOnce(c, l.Once("report", time.Minute), name)
	}
	if c.long { // a quiet subscription sends PING
		c.until(func() bool {
			list, _ := c.as.admin.Do(ctx, "client", "list", "type", "pubsub").Text()
			for client := range strings.Lines(list) {
				if strings.Contains(client, " user="+c.as.name+" ") && strings.Contains(client, " cmd=ping ") {
					return true
				}
			}
			return false
		})
	}
	knows[lock.Mutex](c, "WithTTL")
	knows[lock.RWMutex](c, "WithTTL")
	knows[lock.Semaphore](c, "WithTTL")
	knows[lock.Once](c)
	knows[lock.Lease](c, "Context", "Held", "Name", "ID", "Token", "Deadline", "Until", "LogValue", "String", "GoString")
}

// queued waits until n callers are in the queue of a lock.
func (c *calls) queued(name string, n int64) {
	key := rediskey.Companion("lock:", "queue", name)
	c.until(func() bool { return c.as.admin.ZCard(ctx, key).Val() == n })
}

func hold(c *calls, m *lock.Mutex) *lock.Lease {
	lease, err := m.Lock(c.ctx)
	c.did("Mutex.Lock", err)
	return lease
}

// wait acquires in the background, and then releases.
func wait(ctx context.Context, acquire lock.AcquireFunc) <-chan error {
	got := make(chan error, 1)
	go func() { got <- lock.Do(ctx, acquire, func(context.Context, *lock.Lease) error { return nil }) }()
	return got
}

func useMutex(c *calls, m *lock.Mutex, name string) {
	lease := hold(c, m)
	c.did("Lease.Extend", lease.Extend(c.ctx, time.Minute))
	_, err := lease.Fence(c.ctx)
	c.did("Lease.Fence", err)
	_, err = m.Status(c.ctx)
	c.did("Mutex.Status", err)
	//lint:ignore SA1019 deprecated methods need permissions too
	_, err = lease.TTL(c.ctx)
	c.did("Lease.TTL", err)
	adopted, err := m.Adopt(c.ctx, lease.Token())
	c.did("Mutex.Adopt", err)
	c.did("Lease.Release", adopted.Release(c.ctx))
	lease, err = m.TryLock(c.ctx)
	c.did("Mutex.TryLock", err)
	waiting := wait(c.ctx, m.Lock)
	c.queued(name, 1)
	c.did("Lease.Release", lease.Release(c.ctx))
	c.did("Mutex.Lock", <-waiting)
	c.did("Mutex.Release", m.Release(c.ctx, hold(c, m).Token()))
	hold(c, m)
	given, giveUp := context.WithCancel(c.ctx)
	waiting = wait(given, m.Lock)
	c.queued(name, 1)
	giveUp() // leaves the queue
	<-waiting
	c.did("Mutex.ForceUnlock", m.ForceUnlock(c.ctx))
}

func useShared(c *calls, rw *lock.RWMutex, s *lock.Semaphore, name string) {
	reader, err := rw.RLock(c.ctx)
	c.did("RWMutex.RLock", err)
	second, err := rw.TryRLock(c.ctx)
	c.did("RWMutex.TryRLock", err)
	c.did("Lease.Extend", reader.Extend(c.ctx, time.Minute))
	c.did("Lease.Release", second.Release(c.ctx))
	writer := wait(c.ctx, rw.Lock)
	c.queued(name, 1)
	_, err = rw.Status(c.ctx)
	c.did("RWMutex.Status", err)
	c.did("Lease.Release", reader.Release(c.ctx))
	c.did("RWMutex.Lock", <-writer)
	lease, err := rw.TryLock(c.ctx)
	c.did("RWMutex.TryLock", err)
	c.did("Lease.Release", lease.Release(c.ctx))

	permit, err := s.Acquire(c.ctx)
	c.did("Semaphore.Acquire", err)
	_, _ = s.TryAcquire(c.ctx) // denied
	c.called["Semaphore.TryAcquire"] = true
	next := wait(c.ctx, s.Acquire)
	c.queued(name+"s", 1)
	_, err = s.Status(c.ctx)
	c.did("Semaphore.Status", err)
	//lint:ignore SA1019 deprecated methods need permissions too
	_, err = s.InUse(c.ctx)
	c.did("Semaphore.InUse", err)
	c.did("Lease.Release", permit.Release(c.ctx))
	c.did("Semaphore.Acquire", <-next)
}

func useOnce(c *calls, o *lock.Once, id string) {
	_, err := o.Do(c.ctx, id, func(context.Context) error { return nil })
	c.did("Once.Do", err)
	_, err = o.TryDo(c.ctx, id, func(context.Context) error { return nil })
	c.did("Once.TryDo", err)
	_, err = o.Status(c.ctx, id)
	c.did("Once.Status", err)
	c.did("Once.Forget", o.Forget(c.ctx, id))
	for range 2 { // stores, then reads
		_, _, err = o.Result(c.ctx, id, func(context.Context) ([]byte, error) { return []byte("result"), nil })
		c.did("Once.Result", err)
	}
}

// Without PUBLISH or SUBSCRIBE, waiters acquire the lock by polling.
func TestLocksWithoutPubSub(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	admin, rules := s.Client(t), granted(t)["locks"]
	for _, rule := range []string{"+publish", "+subscribe", "&"} {
		t.Run("without "+rule, func(t *testing.T) {
			reduced := slices.DeleteFunc(slices.Clone(rules), func(r string) bool { return strings.HasPrefix(r, rule) })
			require.Less(t, len(reduced), len(rules))
			u := newUser(t, admin, reduced)
			l, err := lock.New(s.Client(t, func(o *redis.Options) { o.Username, o.Password = u.name, u.name }), nil)
			require.NoError(t, err)
			defer l.Close()
			m := l.Mutex(redistest.ID())
			lease, err := m.Lock(ctx)
			require.NoError(t, err)
			waiting := wait(ctx, m.Lock)
			redistest.Eventually(t, func() bool { return len(u.refused()) > 0 || rule == "+publish" }, "refused")
			require.NoError(t, lease.Release(ctx))
			select {
			case err := <-waiting:
				require.NoError(t, err)
			case <-time.After(5 * time.Second): // it polls at least once a second
				t.Fatal("the waiter does not poll")
			}
		})
	}
}

// A database other than 0 needs SELECT, and Replicas needs WAIT.
func TestPermissionsOfOptions(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	admin, rules := s.Client(t), granted(t)["locks"]
	acquire := func(rule string, db int, opts *lock.Options) (refused []string, err error) {
		u := newUser(t, admin, append(slices.Clone(rules), rule))
		l, err := lock.New(s.Client(t, func(o *redis.Options) { o.Username, o.Password, o.DB = u.name, u.name, db }), opts)
		require.NoError(t, err)
		defer l.Close()
		lease, err := l.Mutex(redistest.ID()).TryLock(ctx)
		if err == nil {
			err = lease.Release(ctx)
		}
		return u.refused(), err
	}
	refused, err := acquire("+ping", 1, nil)
	require.NotEmpty(t, refused)
	require.ErrorContains(t, err, "NOPERM")
	refused, err = acquire("+select", 1, nil)
	require.Empty(t, refused)
	require.NoError(t, err)

	replicas := &lock.Options{Replicas: 1}
	refused, err = acquire("+ping", 0, replicas)
	require.NotEmpty(t, refused)
	require.ErrorContains(t, err, "NOPERM")
	refused, err = acquire("+wait", 0, replicas)
	require.Empty(t, refused)
	require.ErrorContains(t, err, "0 of 1 replicas", "there is none")
}
