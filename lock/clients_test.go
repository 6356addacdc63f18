package lock_test

import (
	"context"
	"fmt"
	"net"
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
	refused(t, m.TryLock)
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
	refused(t, rw.TryLock)
	require.NoError(t, one.Release(ctx))
	require.NoError(t, two.Release(ctx))
	writer := must(t)(rw.Lock(ctx))
	refused(t, rw.TryRLock)
	require.NoError(t, writer.Release(ctx))

	one, two = must(t)(sem.Acquire(ctx)), must(t)(sem.TryAcquire(ctx))
	require.NoError(t, one.Extend(ctx, time.Hour))
	refused(t, sem.TryAcquire)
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

func TestReplicasConfirm(t *testing.T) {
	t.Parallel()
	s, master := redistest.Own(t, "--repl-diskless-sync-delay", "0")
	host, port, err := net.SplitHostPort(master.Addr)
	require.NoError(t, err)
	_, replica := redistest.Own(t, "--replicaof", host, port)
	c := s.Client(t)
	redistest.Eventually(t, func() bool { return strings.Contains(c.Info(ctx, "replication").Val(), "state=online") }, "the replica is there")
	require.NoError(t, c.Set(ctx, "written", 1, 0).Err())
	require.NoError(t, master.Replicated(ctx, 1))

	opts := &lock.Options{Replicas: 1}
	everything(t, newLocker(t, c, opts), "x")
	p := s.Proxy(t)
	m := newLocker(t, p.Client(t), opts).Mutex("x")
	for fault, lose := range faults {
		lose(p, 1)
		lease := mustLock(t, m)
		require.Equal(t, lease.Token(), owner(t, c, "x"), fault)
		require.NoError(t, lease.Release(ctx))
	}
	require.NoError(t, c.ScriptFlush(ctx).Err())
	require.NoError(t, mustLock(t, m).Release(ctx))

	_, err = newLocker(t, c, &lock.Options{Replicas: 2}).Mutex("x").Lock(ctx)
	require.ErrorContains(t, err, "1 of 2 replicas")
	require.NotErrorIs(t, err, lock.ErrNotAcquired)
	redistest.Eventually(t, func() bool { return owner(t, c, "x") == "" }, "released")
	_, err = newLocker(t, forgetful{c}, opts).Mutex("x").TryLock(ctx)
	require.Error(t, err, "the new master does not have the lock")
	replica.Stop()
	redistest.Eventually(t, func() bool { return strings.Contains(c.Info(ctx, "replication").Val(), "connected_slaves:0") }, "the replica is gone")
	_, err = m.TryLock(ctx)
	require.ErrorContains(t, err, "0 of 1 replicas")
}

// A forgetful client fails over to a master that does not have the lock x.
type forgetful struct{ *redis.Client }

func (c forgetful) MasterForKey(ctx context.Context, _ string) (*redis.Client, error) {
	return c.Client, c.Del(ctx, key("x")).Err()
}

// An AutoPipeliner can send WAIT on another connection than the write.
func TestReplicasNeedClientThatNamesServer(t *testing.T) {
	t.Parallel()
	for kind, c := range redistest.Clients(t) {
		locks, err := lock.New(c, &lock.Options{Replicas: 1})
		if strings.Contains(kind, "AutoPipeliner") || kind == "only the interface" {
			require.ErrorContains(t, err, "lock: new: Options.Replicas does not work with a ", kind)
			continue
		}
		require.NoError(t, err)
		if kind != "miniredis" && !strings.Contains(kind, "ring") { // miniredis does not know WAIT
			_, err = locks.Mutex(redistest.ID()).TryLock(ctx)
			require.ErrorContains(t, err, "0 of 1 replicas", kind)
		}
		require.NoError(t, locks.Close())
	}
}

// A cluster moves slots of locks that are in use. Every operation works, and no lock has two
// holders.
func TestSlotMoves(t *testing.T) {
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

// A lease is renewed while its slot moves, though some keys of its lock do not exist.
func TestRenewalWhileASlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	tag := "{" + redistest.ID() + "}"
	locks := newLocker(t, cluster.Client(t), &lock.Options{TTL: 3 * time.Second})
	leases := map[string]*lock.Lease{}
	for kind := range kinds(locks, "") {
		leases[kind] = must(t)(kinds(locks, kind+tag)[kind](ctx))
	}
	m, err := cluster.Migrate(ctx, tag)
	require.NoError(t, err)
	<-time.After(4 * time.Second)
	for kind, lease := range leases {
		require.True(t, lease.Held(), kind)
	}
	_, err = m.MoveKeys(ctx)
	require.NoError(t, err)
	require.NoError(t, m.Finish(ctx))
}

// slowReplica is a hook with which a replica confirms writes after 400 ms.
type slowReplica struct{ *redistest.Counter }

func (slowReplica) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		last := len(cmds) - 1
		if cmds[last].Name() != "wait" {
			return next(ctx, cmds)
		}
		err := next(ctx, cmds[:last]) // miniredis does not know WAIT
		<-time.After(400 * time.Millisecond)
		cmds[last].(*redis.IntCmd).SetVal(1)
		return err
	}
}

func TestReplicasAreSlowerThanTheTTL(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		c.AddHook(slowReplica{&redistest.Counter{}})
		lease, err := newLocker(t, c, &lock.Options{Replicas: 1, TTL: 300 * time.Millisecond}).Mutex("x").Lock(ctx)
		require.True(t, err != nil || lease.Held(), "no error, but the lease is over")
		lease, err = newLocker(t, c, &lock.Options{Replicas: 1, TTL: time.Second}).Mutex("x").Lock(ctx)
		require.NoError(t, err)
		require.True(t, lease.Held())
	})
}
