package system_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func connectTo(t *testing.T, url string) redis.UniversalClient {
	t.Helper()
	rdb, err := redispatterns.Connect(ctx, url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = rdb.Close() })
	return rdb
}

func TestIdempotentCallsSurviveADeadPool(t *testing.T) {
	t.Parallel()
	proxy := redistest.Mini(t).TLSProxy(t)
	rdb := connectTo(t, "rediss://"+proxy.Addr()+"?skip_verify=true&pool_size=20").(*redis.Client)
	for name, op := range newService(t, rdb).idempotent() {
		redistest.FillPool(t, rdb, 12)
		proxy.Kill()
		assert.NoError(t, op(ctx), name)
	}
}

// The server's timeout and ConnMaxIdleTime are scaled down.
func TestIdleTLSConnectionsCostNoCall(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	admin := s.Client(t)
	rdb := connectTo(t, "rediss://"+s.TLSProxy(t).Addr()+"?skip_verify=true&conn_max_idle_time=100ms").(*redis.Client)
	app := newService(t, rdb)
	redistest.FillPool(t, rdb, 8)
	s.Advance(t, 250*time.Millisecond)
	require.GreaterOrEqual(t, admin.ClientKillByFilter(ctx, "type", "normal").Val(), int64(8))
	app.atMostOnce().succeed(t)
}

// The old primary keeps its connections, and does not receive the writes of the new one.
func TestFailoverBehindOneAddress(t *testing.T) {
	t.Parallel()
	old, _ := redistest.Own(t)
	_, promoted := redistest.Own(t, "--repl-diskless-sync-delay", "600")
	address := old.Proxy(t)
	rdb := connectTo(t, address.Addr()+"?pool_size=20").(*redis.Client)
	writer, reader := newService(t, rdb), newService(t, connectTo(t, address.Addr()+"?conn_max_lifetime=300ms"))
	writer.idempotent().succeed(t)
	redistest.FillPool(t, rdb, 12)

	host, port, _ := strings.Cut(promoted.Addr, ":")
	require.NoError(t, old.Client(t).Do(ctx, "replicaof", host, port).Err())
	address.Redirect(promoted.Addr)

	token := writer.logIn(t)
	for range 20 {
		_, err := writer.store.Load(ctx, token)
		require.NoError(t, err)
	}
	redistest.Eventually(t, func() bool { _, err := reader.store.Load(ctx, token); return err == nil }, "the reader follows")
}

// Left alone, go-redis would reload the slot map after a minute, and wait ReadTimeout for a node that hangs.
func TestClientsFollowAClusterFailover(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	cluster := redistest.Replicated(t, noTimeout)
	shard, err := cluster.ShardOf(ctx, serviceTag)
	require.NoError(t, err)
	connected, universal := ops{}, ops{}
	for _, name := range []string{"session Load", "ratelimit Allow", "ranking Increment", "lock Do"} {
		rdb := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: cluster.Addrs})
		t.Cleanup(func() { _ = rdb.Close() })
		universal[name] = newService(t, rdb).all()[name]
		connected[name] = newService(t, connectTo(t, cluster.Addrs[0]+"?read_timeout=1m")).all()[name]
	}
	follow := func(kind string, all ops) {
		var callers sync.WaitGroup
		for name, op := range all {
			callers.Go(func() {
				began := time.Now()
				assert.Eventually(t, func() bool {
					request, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
					defer cancel()
					return op(request) == nil
				}, 25*time.Second, 10*time.Millisecond, "%s: %s", kind, name)
				t.Logf("%s: %s works after %v", kind, name, time.Since(began))
			})
		}
		callers.Wait()
	}
	require.NoError(t, shard.Master.Replicated(ctx, 1))
	require.NoError(t, shard.Master.Pause())
	replica := redis.NewClient(&redis.Options{Addr: shard.Replica.Addr})
	defer replica.Close()
	require.NoError(t, replica.Do(ctx, "cluster", "failover", "takeover").Err())
	follow("Connect, the master hangs", connected)
	shard.Master.Kill()
	follow("UniversalClient, the master is dead", universal)
}
