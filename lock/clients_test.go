package lock_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestEveryClient(t *testing.T) {
	t.Parallel()
	for kind, c := range redistest.Clients(t) {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			locks := newLocker(t, c, nil)
			for _, name := range []string{"", "{tag}", "a{b", "a}b", "{}", "a\r\nb\x00\xff"} {
				everything(t, locks, redistest.ID()+name)
			}
		})
	}
}

// everything runs each operation of a lock once.
func everything(t *testing.T, locks *lock.Locker, name string) {
	t.Helper()
	m := locks.Mutex(name)
	lease := must(t)(m.Lock(ctx))
	requireNotAcquired(t, m.TryLock)
	require.NoError(t, lease.Extend(ctx, time.Minute))
	first := fenceOf(t, lease)
	adopted := must(t)(m.Adopt(ctx, lease.Token()))
	require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
	status, err := m.Status(ctx)
	require.NoError(t, err)
	require.Equal(t, adopted.ID(), status.Holder)
	require.Greater(t, fenceOf(t, adopted), first)
	require.NoError(t, adopted.Release(ctx))
	require.NoError(t, m.Release(ctx, mustLock(t, m).Token()))
	lease = mustLock(t, m)
	require.NoError(t, m.ForceUnlock(ctx))
	require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)

	lease = must(t)(m.Lock(ctx))
	got := make(chan error)
	go func() { got <- lock.Do(ctx, m.Lock, func(context.Context, *lock.Lease) error { return nil }) }()
	require.NoError(t, lease.Release(ctx))
	require.NoError(t, <-got)

	rw, sem := locks.RWMutex(name), locks.Semaphore(name, 2)
	one, two := must(t)(rw.RLock(ctx)), must(t)(rw.TryRLock(ctx))
	require.NoError(t, one.Extend(ctx, time.Hour))
	requireNotAcquired(t, rw.TryLock)
	require.NoError(t, one.Release(ctx))
	require.NoError(t, two.Release(ctx))
	writer := must(t)(rw.Lock(ctx))
	requireNotAcquired(t, rw.TryRLock)
	require.NoError(t, writer.Release(ctx))

	one, two = must(t)(sem.Acquire(ctx)), must(t)(sem.TryAcquire(ctx))
	require.NoError(t, one.Extend(ctx, time.Hour))
	requireNotAcquired(t, sem.TryAcquire)
	require.NoError(t, two.Release(ctx))
	require.NoError(t, one.Release(ctx))

	require.NoError(t, must(t)(lock.All(m, locks.Mutex(name+"2"))(ctx)).Release(ctx))
	daily := locks.Once("daily", time.Minute)
	require.True(t, did(t, daily, name, errMine))
	require.True(t, did(t, daily, name, nil))
	require.False(t, did(t, daily, name, nil))
	require.Equal(t, lock.OnceStatus{Done: true}, redistest.Must[lock.OnceStatus](t)(daily.Status(ctx, name)))
	require.NoError(t, daily.Forget(ctx, name))
	require.Equal(t, answer{"first", true, nil}, ask(daily, name, "first"))
	require.Equal(t, answer{"first", false, nil}, ask(daily, name, "second"))
	require.NoError(t, daily.Forget(ctx, name))
}

// A cluster moves slots of locks that are in use. Every operation works, and no lock has two
// holders.
func TestSlotMoves(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	if redistest.Race {
		t.Skip("go-redis 9.23 races with itself while a cluster changes")
	}
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	var lockers []*lock.Locker
	plain := cluster.Client(t)
	ap, err := cluster.Client(t).AutoPipeline()
	require.NoError(t, err)
	defer ap.Close()
	for _, c := range []redispatterns.Client{plain, plain, ap, ap} {
		lockers = append(lockers, newLocker(t, c, nil))
	}
	moves, tag := 0, ""
	for began := time.Now(); time.Since(began) < redistest.Long()/2; moves++ {
		for n := 0; tag == "" || rediskey.Slot(tag) >= rediskey.Slots/3; n++ { // of the first master
			tag = fmt.Sprintf("{%d-%d}", moves, n)
		}
		var over atomic.Bool
		var latest atomic.Pointer[lock.Lease]
		var all, busy sync.WaitGroup
		busy.Add(len(lockers))
		for _, l := range lockers {
			all.Go(func() {
				begun := sync.OnceFunc(busy.Done)
				defer begun()
				for !over.Load() {
					lease := must(t)(l.Mutex("contended" + tag).Lock(ctx))
					if other := latest.Swap(lease); other.Held() && lease.Held() {
						t.Error("two holders")
					}
					begun()
					if err := lease.Release(ctx); err != nil {
						t.Error(err)
					}
				}
			})
		}
		busy.Wait()
		all.Go(func() { everything(t, lockers[moves%len(lockers)], "every"+tag) })
		m, err := cluster.Migrate(ctx, tag)
		require.NoError(t, err)
		_, err = m.MoveKeys(ctx)
		require.NoError(t, err)
		require.NoError(t, m.Finish(ctx))
		over.Store(true)
		all.Wait()
		tag = ""
	}
	t.Logf("%d moves", moves)
	redistest.Eventually(t, func() bool {
		var left atomic.Int32
		err := plain.ForEachMaster(ctx, func(ctx context.Context, c *redis.Client) error {
			for _, key := range keysWithoutLabels(c) {
				if !strings.HasPrefix(key, "lock:~fence:") && !strings.HasPrefix(key, "lock:~once:") {
					left.Add(1)
				}
			}
			return nil
		})
		return err == nil && left.Load() == 0
	}, "only fences and records are left")
}
