package lock_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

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
