package lock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestDeprecatedMethods(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		locks := newLocker(t, c, &lock.Options{TTL: time.Hour, NoRenew: true})
		for kind, inUse := range map[string]int{"mutex": 0, "permit": 1} {
			lease := must(t)(kinds(locks, name)[kind](ctx))
			require.Equal(t, lease.Deadline(), lease.Until())
			requireTTL(t, time.Hour, redistest.Must[time.Duration](t)(lease.TTL(ctx)))
			require.Equal(t, inUse, redistest.Must[int](t)(locks.Semaphore(name, 2).InUse(ctx)))
			c.Del(ctx, key(name))
			_, err := lease.TTL(ctx)
			require.ErrorIs(t, err, lock.ErrLost)
			require.False(t, lease.Held())
		}
	})
}

func TestDeprecatedOptions(t *testing.T) {
	t.Parallel()
	opts := &lock.Options{PollInterval: 20 * time.Millisecond, FenceRetention: time.Hour}
	virtual(t, opts, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		require.NoError(t, s.Mini.Set("lock:x", "another"))
		time.AfterFunc(110*time.Millisecond, func() { s.Mini.Del("lock:x") })
		fenceOf(t, must(t)(locks.Mutex("x").Lock(short(t, 131*time.Millisecond))))
		require.Equal(t, time.Hour, s.Mini.TTL(fenceKey("x")))
		_, err := lock.New(s.Client(t), &lock.Options{PollInterval: -1})
		require.ErrorContains(t, err, "Options.PollInterval is -1ns")
	})
}

func TestDeprecatedErrors(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
	p, opts := s.Proxy(t), &lock.Options{Replicas: 9, ReplicaTimeout: time.Millisecond}
	locks := newLocker(t, p.Client(t), opts)
	name := redistest.ID()
	m := locks.Mutex(name)
	require.ErrorIs(t, locks.Mutex("").ForceUnlock(ctx), lock.ErrInvalidName)
	require.NoError(t, m.ForceUnlock(ctx)) // loads the script
	require.NoError(t, s.Client(t).Set(ctx, key(name), "another", time.Hour).Err())
	p.CloseAfter(1, "evalsha")
	require.ErrorIs(t, m.ForceUnlock(ctx), lock.ErrUnknown)
	require.Empty(t, owner(t, s.Client(t), name), "Redis has executed the request")
	_, err := m.TryLock(ctx)
	require.ErrorIs(t, err, lock.ErrNotReplicated)
	require.ErrorContains(t, err, "within 1ms")
	_, err = lock.Majority(locks.Mutex(redistest.ID()))(ctx)
	require.ErrorIs(t, err, lock.ErrNoQuorum)
	_, err = lock.New(&breakable{Client: s.Client(t)}, opts)
	require.ErrorIs(t, err, lock.ErrUnsupported)
}
