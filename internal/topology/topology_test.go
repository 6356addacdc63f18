package topology_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/topology"
)

func TestKindsOfClient(t *testing.T) {
	t.Parallel()
	primariesOf := func(c *redistest.Cluster) int { // a cluster in REDIS_CLUSTER_ADDRS may have any number
		return len(redistest.Must[[]redis.ClusterShard](t)(c.Client(t).ClusterShards(t.Context()).Result()))
	}
	type kind struct {
		single, cluster, ring, autoPipeliner bool
		primaries                            int
	}
	want := map[string]kind{
		"client":                     {single: true, primaries: 1},
		"miniredis":                  {single: true, primaries: 1},
		"cluster":                    {cluster: true, primaries: primariesOf(redistest.ThreeMasters(t))},
		"cluster of one":             {cluster: true, primaries: primariesOf(redistest.OneNode(t))},
		"ring":                       {ring: true, primaries: 2},
		"wrapped ring":               {ring: true, primaries: 2},
		"only the interface":         {primaries: 1},
		"AutoPipeliner":              {autoPipeliner: true, primaries: 1},
		"asynchronous AutoPipeliner": {autoPipeliner: true, primaries: 1},
		"AutoPipeliner of a cluster": {autoPipeliner: true, primaries: 1},
	}
	for name, c := range redistest.Clients(t) {
		var mu sync.Mutex
		primaries := map[topology.Client]bool{}
		require.NoError(t, topology.ForEachMaster(t.Context(), c, func(_ context.Context, primary topology.Client) error {
			mu.Lock()
			defer mu.Unlock()
			primaries[primary] = true
			return nil
		}))
		got := kind{topology.IsSingle(c), topology.IsCluster(c), topology.IsRing(c), topology.IsAutoPipeliner(c), len(primaries)}
		require.Equal(t, want[name], got, name)

		showsOptions := got.single || got.cluster || got.ring
		_, hasSettings := topology.SettingsOf(c)
		_, isHookable := topology.AsHookable(c)
		require.Equal(t, []bool{showsOptions, showsOptions}, []bool{hasSettings, isHookable}, name)
		if showsOptions {
			server := redistest.Must[topology.Client](t)(topology.ServerOf(c)(t.Context(), "k"))
			require.True(t, primaries[server], name)
		}
	}
}

// Each kind of client stores a ReadTimeout of -1 or -2 in its own way.
func TestObeysDeadlines(t *testing.T) {
	t.Parallel()
	addr := redistest.Mini(t).Mini.Addr()
	for _, tt := range []struct {
		enabled bool
		read    time.Duration
		want    bool
	}{{true, 0, true}, {true, -1, true}, {true, -2, false}, {false, 0, false}} {
		for _, c := range []redis.UniversalClient{
			redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: tt.enabled, ReadTimeout: tt.read}),
			redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}, ContextTimeoutEnabled: tt.enabled, ReadTimeout: tt.read}),
			redis.NewRing(&redis.RingOptions{ContextTimeoutEnabled: tt.enabled, ReadTimeout: tt.read}),
		} {
			require.Equal(t, tt.want, topology.ObeysDeadlines(c), "%T %+v", c, tt)
			require.False(t, topology.ObeysDeadlines(hidden{c}))
			require.NoError(t, c.Close())
		}
	}
}

func TestServersNameTheServerOfAKey(t *testing.T) {
	t.Parallel()
	names := func(servers topology.Servers) int {
		seen := map[string]bool{}
		for i := range 1000 {
			seen[servers.Name(strconv.Itoa(i))] = true
		}
		return len(seen)
	}
	ring := redistest.Ring(t)
	require.Equal(t, 1, names(topology.NewServers(redistest.Mini(t).Client(t))))
	require.Equal(t, 16, names(topology.NewServers(hidden{ring})), "ranges of slots")

	servers := topology.NewServers(ring)
	require.Equal(t, 16, names(servers), "before the first reply, a lookup might block")
	servers.Replied()
	require.Equal(t, 2, names(servers))
}

func TestPerServer(t *testing.T) {
	t.Parallel()
	var counts topology.PerServer[int]
	*counts.At("a")++
	require.Equal(t, []int{1, 0}, []int{*counts.At("a"), *counts.At("b")})
}

func TestHookableSetSeesThroughEmbedding(t *testing.T) {
	t.Parallel()
	var set topology.HookableSet
	s := redistest.Mini(t)
	c := s.Client(t)
	require.True(t, set.Add(c))
	require.False(t, set.Add(struct{ *redis.Client }{c}))
	require.True(t, set.Add(s.Client(t)))
}

func TestIdleConns(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	redistest.FillPool(t, c, 3)
	_, idle := topology.IdleConns(t.Context(), c, "k")
	require.Equal(t, 3, idle)
	_, idle = topology.IdleConns(t.Context(), hidden{c}, "k")
	require.Zero(t, idle)
}
