package lock_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// twoPrimaries returns a Locker whose commands for keys with the tag {a} meet the fault. Those with {b}
// lie in a distant slot, and so count as being on another server.
func twoPrimaries(t *testing.T, c *breakable, fault func(context.Context) error) *lock.Locker {
	isSick := func(_ context.Context, cmd redis.Cmder) bool { return strings.Contains(cmd.String(), "{a}") }
	fail := func(ctx context.Context, _ redis.Cmder, _ func() error) error { return fault(ctx) }
	return newLocker(t, betweenIf(t, c, isSick, fail), &lock.Options{TTL: time.Hour})
}

func TestWaiterLeavesWhileAnotherPrimaryHangs(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, _, others *lock.Locker) {
		locks := twoPrimaries(t, c, silent)
		for i := range 400 {
			_, err := locks.Mutex(fmt.Sprint("{a}", i)).TryLock(short(t, time.Millisecond))
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		mustLock(t, others.Mutex("{b}"))
		requireNotAcquired(t, lock.Within(100*time.Millisecond, locks.Mutex("{b}").Lock))
		redistest.Sleep(time.Millisecond)
		require.Zero(t, redistest.Must[lock.Status](t)(others.Mutex("{b}").Status(ctx)).Waiters)
	})
}

func TestOrphansOfOnePrimaryDoNotCrowdOutOthers(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, _, others *lock.Locker) {
		var hangs atomic.Bool
		locks := twoPrimaries(t, c, func(ctx context.Context) error {
			if hangs.Load() {
				return silent(ctx)
			}
			return broken(ctx)
		})
		lease := mustLock(t, locks.Mutex("{b}"))
		redistest.Sleep(time.Second)
		for i := range 10_100 {
			_, _ = locks.Mutex(fmt.Sprint("{a}", i)).TryLock(ctx)
			if i%5000 == 0 {
				redistest.Sleep(12 * time.Second) // the cleanups fail, and leave orphans
			}
		}
		hangs.Store(true)
		redistest.Sleep(20 * time.Second)
		c.fault.Store(&broken)
		require.Error(t, lease.Release(ctx))
		c.fault.Store(nil)
		redistest.Sleep(3100 * time.Millisecond)
		mustLock(t, others.Mutex("{b}"))
	})
}
