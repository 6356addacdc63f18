package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestSharedLocks(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	locks, must := newLocker(t, c, lock.Options{}), redistest.Must[*lock.Lease](t)
	leases := []*lock.Lease{
		must(locks.RWMutex("catalog").RLock(t.Context())), must(locks.RWMutex("catalog").RLock(t.Context())),
		must(locks.Semaphore("geocoder", 5).Acquire(t.Context())),
	}
	require.Regexp(t, `^NAME +KIND +HOLDERS +WAITERS +TTL\ncatalog +readers +2 +0 +\S+\ngeocoder +semaphore +1 +0 +\S+\n$`, o.text("locks list"))
	for _, name := range []string{"catalog", "geocoder"} {
		require.Equal(t, true, decoded[map[string]any](o, "locks release -apply "+name)["applied"])
	}
	for _, lease := range leases {
		require.ErrorIs(t, lease.Release(t.Context()), lock.ErrLost)
	}
}

func TestLocksWithNoPrefix(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	lease := redistest.Must[*lock.Lease](t)(newLocker(t, c, lock.Options{NoPrefix: true}).Mutex("job").Lock(t.Context()))
	require.Contains(t, o.expect(exitNotFound, "locks show job").stderr, "needs -prefix")
	require.Equal(t, lease.ID(), decoded[map[string]any](o, "locks show job -prefix ''")["lease"])
	o.text("locks release job -prefix '' -apply")
	require.ErrorIs(t, lease.Release(t.Context()), lock.ErrLost)

	require.NoError(t, c.Set(t.Context(), "settings", "x", 0).Err())
	require.Contains(t, o.expect(exitFailure, "locks release settings -prefix '' -apply").stderr, "is no lock")
	require.Equal(t, "x", c.Get(t.Context(), "settings").Val())
}
