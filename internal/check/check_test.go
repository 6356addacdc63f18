package check_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestCheckCoversEveryMaster(t *testing.T) {
	t.Parallel()
	ctx, cluster := t.Context(), redistest.OwnCluster(t, 2, time.Minute)
	for _, addr := range cluster.Addrs {
		require.NoError(t, tunedClient(t, addr, 0).Do(ctx, "config", "set", "appendonly", "yes", "lazyfree-lazy-expire", "yes").Err())
	}

	rdb, last := mustConnect(t, cluster.Addrs[0]), tunedClient(t, cluster.Addrs[1], 0)
	requireFindings(t, rdb)
	requireFindings(t, last, "plain client.* => .*NewClusterClient")
	requireFindings(t, mustConnect(t, cluster.Addrs[0]+"?route_randomly=true"), "replicas.* => .*RouteRandomly")
	require.NoError(t, last.ConfigSet(ctx, "maxmemory-policy", "allkeys-lru").Err())
	requireFindings(t, rdb, "^"+cluster.Addrs[1]+": maxmemory-policy")

	cluster.Nodes[0].Kill()
	findings, err := redispatterns.Check(ctx, rdb)
	require.ErrorContains(t, err, cluster.Addrs[0])
	require.Len(t, findings, 1)

	require.NoError(t, last.ClusterResetHard(ctx).Err()) // a node without slots
	requireFindings(t, last, "plain client", "maxmemory-policy")
}

func TestCheckFails(t *testing.T) {
	t.Parallel()
	_, err := redispatterns.Check(t.Context(), nil)
	require.EqualError(t, err, "redispatterns: check: the client is nil")
	s := redistest.Mini(t)
	s.Mini.RequireAuth("x")
	_, err = redispatterns.Check(t.Context(), s.Client(t))
	require.ErrorContains(t, err, "NOAUTH")

	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		rdb, began := s.Client(t), time.Now()
		rdb.AddHook(redistest.Around(func([]redis.Cmder, func() error) error { <-t.Context().Done(); return redis.ErrClosed }))
		_, err := redispatterns.Check(t.Context(), rdb)
		require.EqualError(t, err, "redispatterns: check: no reply from Redis within 5s")
		require.Less(t, time.Since(began), 6*time.Second)
	})
}

// The inspection takes longer than the limit of one command.
func TestCheckOfADistantServer(t *testing.T) {
	t.Parallel()
	for _, latency := range []time.Duration{20 * time.Millisecond, 300 * time.Millisecond, 600 * time.Millisecond} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			want, err := redispatterns.Check(t.Context(), s.Client(t))
			require.NoError(t, err)
			network := s.Network(t)
			network.SetLatency(latency)
			findings, err := redispatterns.Check(t.Context(), network.Client(t))
			require.NoError(t, err, latency)
			require.Equal(t, want, findings)
		})
	}
}
