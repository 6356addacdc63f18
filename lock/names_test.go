package lock_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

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

func TestNoPrefixExcludesOtherLibraries(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoPrefix: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c, m := s.Client(t), locks.Mutex("job")
		require.True(t, c.SetNX(ctx, "job", "theirs", time.Hour).Val())
		refused(t, m.TryLock)
		time.AfterFunc(time.Second, func() { c.Del(ctx, "job") })
		lease := must(t)(m.Lock(short(t, 3*time.Second)))
		require.False(t, c.SetNX(ctx, "job", "theirs", time.Hour).Val())
		require.Equal(t, lease.Token(), c.Get(ctx, "job").Val())
	})
}

func TestNoPrefixOnCluster(t *testing.T) {
	t.Parallel()
	locks, id := newLocker(t, redistest.OneNode(t).Client(t), &lock.Options{NoPrefix: true}), redistest.ID()
	var permits []*lock.Lease
	for _, name := range []string{id, "{" + id + "}", "{" + id, "}" + id, "{}" + id} {
		everything(t, locks, name)
		permits = append(permits, must(t)(locks.Semaphore(name, 1).TryAcquire(ctx)))
	}
	for _, permit := range permits {
		require.NoError(t, permit.Release(ctx), "no two names share a key")
	}
}
