package lock_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func hostAndPID(t *testing.T) string {
	return fmt.Sprintf("%s:%d", redistest.Must[string](t)(os.Hostname()), os.Getpid())
}

// keysWithoutLabels returns all keys except those that Lockers write in the background.
func keysWithoutLabels(c *redis.Client) []string {
	return slices.DeleteFunc(c.Keys(ctx, "*").Val(), func(key string) bool { return strings.HasPrefix(key, "lock:~label:") })
}

func labelOf(t *testing.T, m *lock.Mutex) string {
	t.Helper()
	return redistest.Must[lock.Status](t)(m.Status(ctx)).Label
}

func TestLabelLastsAsLongAsTheLock(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{Label: "worker 7"}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		observer, lease := newLocker(t, s.Client(t), nil).Mutex("x"), mustLock(t, locks.Mutex("x"))
		require.Equal(t, []string{"lock:x"}, s.Mini.Keys())
		for _, pause := range []time.Duration{200 * time.Millisecond, time.Minute} {
			redistest.Sleep(pause)
			require.Equal(t, "worker 7", labelOf(t, observer))
		}
		require.True(t, s.Mini.Del("lock:~label:"+lease.Token()[:18]))
		require.Empty(t, labelOf(t, observer))
		redistest.Sleep(11 * time.Second)
		require.Equal(t, "worker 7", labelOf(t, observer))

		require.NoError(t, lease.Extend(ctx, time.Hour))
		redistest.Sleep(time.Second)
		require.NoError(t, locks.Close())
		require.NoError(t, locks.Close())
		redistest.Sleep(59 * time.Minute)
		require.Equal(t, "worker 7", labelOf(t, observer), "the process has ended, and its lock remains")
		redistest.Sleep(2 * time.Minute)
		require.Empty(t, s.Mini.Keys())
	})
}

func TestLabelOnCluster(t *testing.T) {
	t.Parallel()
	c, name := redistest.ThreeMasters(t).Client(t), redistest.ID()
	locks, observer := newLocker(t, c, nil), newLocker(t, c, &lock.Options{Label: "observer"}).Mutex(name)
	lease := mustLock(t, locks.Mutex(name))
	redistest.Eventually(t, func() bool { return labelOf(t, observer) == hostAndPID(t) }, "the label is stored")
	require.NoError(t, lease.Release(ctx))
	require.Empty(t, labelOf(t, observer))
}
