package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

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

func TestPermanentKeysUnderASharedPrefix(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	for _, prefix := range []string{"myapp:", "block:", "myapp:clock:"} {
		for i, value := range []string{`{"theme":"dark"}`, "on", "", "812", strings.Repeat("x", 5000), `{"since":"2026-08-09","by":"ann000"}`} {
			name := fmt.Sprint("config", i)
			require.NoError(t, c.Set(t.Context(), prefix+name, value, 0).Err())
			require.Contains(t, o.expect(exitFailure, "locks release -apply "+name+" -prefix "+prefix).stderr, "may be the application's data")
			require.EqualValues(t, 1, c.Exists(t.Context(), prefix+name).Val())
		}
		require.NotContains(t, o.text("locks list -prefix "+prefix), "config")

		lease := redistest.Must[*lock.Lease](t)(newLocker(t, c, lock.Options{Prefix: prefix}).Mutex("job").Lock(t.Context()))
		token := c.Get(t.Context(), prefix+"job").Val()
		require.NoError(t, lease.Release(t.Context())) // A live holder would restore the TTL.
		require.NoError(t, c.Set(t.Context(), prefix+"job", token, 0).Err())
		require.Regexp(t, `(?s)job .* never\n.*may be its own data`, o.text("locks list -prefix "+prefix))
		require.Contains(t, o.text("locks release job -prefix "+prefix), "may be its own data")
		o.text("locks release job -apply -prefix " + prefix)
		require.Zero(t, c.Exists(t.Context(), prefix+"job").Val())
	}
	for _, prefix := range []string{"myapp:lock:", "locks:", "myapp-Lock/"} {
		require.NoError(t, c.Set(t.Context(), prefix+"migration", "worker-3", 0).Err())
		require.Contains(t, o.text("locks release migration -apply -prefix "+prefix), "Released")
	}
}

func TestForget(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.ACLSetUser(t.Context(), "operator", "~~*", "~report*").Err()) // for NoPrefix
	for flag, opts := range map[string]lock.Options{"": {}, " -prefix lock:app:": {Prefix: "lock:app:"}, " -prefix ''": {NoPrefix: true}} {
		reports := newLocker(t, c, opts).Once("report", time.Hour)
		finish(t, reports, "03:00")
		for _, line := range []string{"locks show report", "locks show report:03:00", "locks release -apply report:03:00"} {
			require.Contains(t, o.expect(exitNotFound, line+flag).stderr, "is done; to let it run again, use locks forget report 03:00"+flag)
		}
		finish(t, reports, "03:000")
		require.Contains(t, o.text("locks forget report 03:00"+flag), "Nothing was changed")
		o.expect(exitNotFound, "locks forget report 03:* -apply"+flag)
		require.False(t, finish(t, reports, "03:00"))

		require.JSONEq(t, `{"name": "report", "id": "03:00", "applied": true}`, o.text("locks forget report 03:00 -apply -json"+flag))
		o.expect(exitNotFound, "locks forget report 03:00 -apply"+flag)
		require.Empty(t, c.Keys(t.Context(), "*report:03:00}").Val(), "the result is gone too")
		require.True(t, finish(t, reports, "03:00"))
		require.False(t, finish(t, reports, "03:000"))
		require.NoError(t, c.FlushAll(t.Context()).Err())
	}
	require.Contains(t, o.expect(exitFailure, "locks forget report:03 00 -apply").stderr, "colon")

	finish(t, newLocker(t, c, lock.Options{}).Once("hook", time.Hour), "$(reboot)")
	require.Contains(t, o.expect(exitNotFound, "locks show hook").stderr, "use locks forget hook ID")
}
