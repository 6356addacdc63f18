package lock_test

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestReleaseByToken(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, counted, name := s.Client(t), s.Client(t), redistest.ID()
		locks, m := newLocker(t, c, nil), newLocker(t, counted, nil).Mutex(name)
		lease := mustLock(t, locks.Mutex(name))
		next := waiting(t, c, locks.RWMutex(name).RLock, name, 1)
		require.ErrorIs(t, m.Release(ctx, "wrong"), lock.ErrLost)
		n := redistest.Count(counted)
		require.NoError(t, m.Release(ctx, lease.Token()))
		require.Equal(t, 1, n.Trips())
		reader := <-next
		redistest.Eventually(t, func() bool { return !lease.Held() }, "the holder is told")
		for _, token := range []string{lease.Token(), reader.Token(), "readers", ""} {
			require.ErrorIs(t, m.Release(ctx, token), lock.ErrLost)
		}
		require.NoError(t, reader.Release(ctx))
	})
}

func TestReleaseByTokenOnBrokenConnection(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p, name := s.Proxy(t), redistest.ID()
		holder, m := newLocker(t, s.Client(t), nil).Mutex(name), newLocker(t, p.Client(t), nil).Mutex(name)
		p.CloseBefore(1, "evalsha")
		require.NoError(t, m.Release(ctx, mustLock(t, holder).Token()))
		require.Equal(t, 1, p.Hits())
		p.CloseAfter(1, "evalsha")
		err := m.Release(ctx, mustLock(t, holder).Token())
		require.Error(t, err, "the outcome is unknown")
		require.NotErrorIs(t, err, lock.ErrLost)
		mustLock(t, holder)
	})
}

// timedOutAdoption lets Redis execute an adoption that times out. The request that undoes it is slow.
func timedOutAdoption(t *testing.T, s *redistest.Server, locks *lock.Locker) (*lock.Mutex, string) {
	t.Helper()
	type slow struct{}
	isSlow := func(ctx context.Context, _ redis.Cmder) bool { return ctx.Value(slow{}) != nil }
	m := newLocker(t, betweenIf(t, s.Client(t), isSlow, func(_ context.Context, _ redis.Cmder, send func() error) error {
		time.Sleep(100 * time.Millisecond)
		defer time.Sleep(time.Second)
		return send()
	}), nil).Mutex("x")
	token := mustLock(t, locks.Mutex("x")).Token()
	_, err := m.Adopt(context.WithValue(short(t, 200*time.Millisecond), slow{}, true), token)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotEqual(t, token, owner(t, s.Client(t), "x"))
	return m, token
}

func TestReleaseByTokenAfterFailedAdopt(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		m, token := timedOutAdoption(t, s, locks)
		require.NoError(t, m.Release(ctx, token))
		redistest.Sleep(5 * time.Second)
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

func TestAdoptAgainAtOnce(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		m, token := timedOutAdoption(t, s, locks)
		lease := must(t)(m.Adopt(ctx, token))
		redistest.Sleep(5 * time.Second)
		_, err := m.Adopt(ctx, token)
		require.ErrorIs(t, err, lock.ErrLost, "a token is adopted once")
		require.NoError(t, lease.Release(ctx))
	})
}

func TestCommandsDoNotPrintTokens(t *testing.T) {
	t.Parallel()
	uuid := regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	c := between(t, redistest.Mini(t).Client(t), func(_ context.Context, cmd redis.Cmder, send func() error) error {
		if text := cmd.String() + fmt.Sprint(cmd.Args()); uuid.MatchString(text) {
			t.Errorf("a token in %s", text)
		}
		return send()
	})
	everything(t, newLocker(t, c, nil), "x")
}

func TestReleaseByTokenOutlastsItsContext(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
		holder, worker := sound.Mutex("x"), locks.Mutex("x")
		require.NoError(t, worker.Release(short(t, 0), mustLock(t, holder).Token()))

		token := mustLock(t, holder).Token()
		c.fault.Store(&down)
		require.ErrorIs(t, worker.Release(short(t, 50*time.Millisecond), token), context.DeadlineExceeded)
		c.fault.Store(nil)
		redistest.Sleep(time.Second)
		mustLock(t, holder)
	})
}

func TestReleaseOfOwnTokenIsNoLoss(t *testing.T) {
	t.Parallel()
	var seen events
	virtual(t, &lock.Options{Observe: seen.observe}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		require.ErrorIs(t, locks.Mutex("y").Release(ctx, lease.Token()), lock.ErrLost)
		require.True(t, lease.Held())
		require.NoError(t, locks.Mutex("x").Release(ctx, lease.Token()))
		require.NoError(t, lease.Release(ctx))
		redistest.Sleep(time.Second)
		require.Equal(t, []lock.Event{{Kind: lock.Released, Name: "x", ID: lease.ID()}}, seen.take()[1:])
	})
}

func TestAdopt(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		first := mustLock(t, newLocker(t, c, &lock.Options{NoRenew: true}).Mutex(name))
		fence := fenceOf(t, first)
		m := newLocker(t, c, nil).Mutex(name)
		for _, token := range []string{uuid.NewString(), "readers", "permits", "done"} {
			_, err := m.Adopt(ctx, token)
			require.ErrorIs(t, err, lock.ErrLost, token)
		}
		second := must(t)(m.Adopt(ctx, first.Token()))
		require.Greater(t, fenceOf(t, second), fence, "a database can reject the previous holder")
		require.Equal(t, second.Token(), owner(t, c, name))
		_, err := m.Adopt(ctx, first.Token())
		require.ErrorIs(t, err, lock.ErrLost, "only one call succeeds")
		require.ErrorIs(t, first.Release(ctx), lock.ErrLost)
		requireTTL(t, 10*time.Second, c.PTTL(ctx, key(name)).Val())
		require.NoError(t, second.Release(ctx))
	})
}

// Adopt would turn a shared lock into a mutex while its other holders go on working.
func TestAdoptRefusesTokensOfSharedLocks(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		for _, kind := range []string{"reader", "permit"} {
			lease := must(t)(kinds(locks, kind)[kind](ctx))
			_, err := locks.Mutex(kind).Adopt(ctx, lease.Token())
			require.ErrorIs(t, err, lock.ErrLost, kind)
			require.NoError(t, lease.Release(ctx), kind)
		}
	})
}

func TestLateAdoptionIsUndone(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		m := newLocker(t, late(t, s.Client(t)), nil).Mutex("x")
		_, err := m.Adopt(short(t, 50*time.Millisecond), lease.Token())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		redistest.Sleep(3 * time.Second)
		require.Equal(t, lease.Token(), owner(t, s.Client(t), "x"))
		must(t)(m.Adopt(ctx, lease.Token()))
	})
}

func TestCloseDuringAnAdoption(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		lease := mustLock(t, others.Mutex("x"))
		var locks *lock.Locker
		locks = newLocker(t, between(t, s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			err := send()
			_ = locks.Close()
			return err
		}), nil)
		_, err := locks.Mutex("x").Adopt(ctx, lease.Token())
		require.ErrorIs(t, err, lock.ErrClosed)
		must(t)(others.Mutex("x").Adopt(ctx, lease.Token()))
	})
}
