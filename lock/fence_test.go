package lock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestFenceGrows(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		m := newLocker(t, c, nil).Mutex(name)
		next := func() int64 {
			t.Helper()
			lease := mustLock(t, m)
			fence := fenceOf(t, lease)
			require.Equal(t, fence, fenceOf(t, lease), "again")
			require.NoError(t, lease.Release(ctx))
			require.Equal(t, fence, fenceOf(t, lease), "it is known")
			return fence
		}
		now := s.Now(t)
		first := next()
		require.WithinDuration(t, now, time.UnixMicro(first), redistest.Patience, "about the server's time")
		require.Greater(t, next(), first)
		requireTTL(t, 24*time.Hour, c.PTTL(ctx, fenceKey(name)).Val())

		require.NoError(t, c.Del(ctx, fenceKey(name)).Err()) // as an eviction or an outdated replica does
		s.Advance(t, time.Millisecond)
		require.Greater(t, next(), first)

		ahead := now.Add(time.Hour).UnixMicro() // of a server whose clock was wrong
		require.NoError(t, c.Set(ctx, fenceKey(name), ahead, time.Hour).Err())
		require.Equal(t, ahead+1, next())
		require.Equal(t, ahead+2, next())
	})
}

func TestFenceAfterEndOfLease(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		m := newLocker(t, s.Client(t), nil).Mutex(redistest.ID())
		released := mustLock(t, m)
		require.NoError(t, released.Release(ctx))
		lost := mustLock(t, m)
		require.NoError(t, s.Client(t).Del(ctx, key(lost.Name())).Err())
		for _, lease := range []*lock.Lease{released, lost} {
			_, err := lease.Fence(ctx)
			require.ErrorIs(t, err, lock.ErrLost)
		}
		require.False(t, lost.Held())
	})
}

func TestFenceNeedsMutex(t *testing.T) {
	t.Parallel()
	locks := newLocker(t, redistest.Mini(t).Client(t), nil)
	for kind, acquire := range map[string]lock.AcquireFunc{
		"reader": locks.RWMutex("r").RLock, "permit": locks.Semaphore("p", 1).Acquire,
		"all": lock.All(locks.Mutex("a")), "majority": lock.Majority(locks.Mutex("m")),
	} {
		_, err := must(t)(acquire(ctx)).Fence(ctx)
		require.ErrorContains(t, err, "only the lease of a mutex has a fence", kind)
	}
}

func TestForeignValueOfFenceKey(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		lease := mustLock(t, newLocker(t, c, nil).Mutex(name))
		require.NoError(t, c.RPush(ctx, fenceKey(name), "theirs").Err())
		_, err := lease.Fence(ctx)
		require.ErrorContains(t, err, "WRONGTYPE")
		require.Equal(t, []string{"theirs"}, c.LRange(ctx, fenceKey(name), 0, -1).Val())
		for _, value := range []string{"theirs", "9007199254740991", "1e300", "inf", "nan"} {
			require.NoError(t, c.Set(ctx, fenceKey(name), value, time.Hour).Err())
			_, err = lease.Fence(ctx)
			require.ErrorContains(t, err, "not a fencing token", value)
			require.Equal(t, value, c.Get(ctx, fenceKey(name)).Val())
		}
		require.NoError(t, lease.Release(ctx))
	})
}
