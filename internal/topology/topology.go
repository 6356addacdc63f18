// Package topology finds out what is behind a go-redis client: one server, a Cluster or a Ring, and
// which server has a key. It asks for capabilities by interface, so that wrapped clients work. No
// other package probes the type of a client.
package topology

import (
	"context"
	"sync"

	"github.com/redis/go-redis/v9"
)

// A Client has the methods of redispatterns.Client. It is declared again here so that the root
// package can import internal packages.
type Client interface {
	Process(ctx context.Context, cmd redis.Cmder) error
	Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error)
	Subscribe(ctx context.Context, channels ...string) *redis.PubSub
}

type (
	single  interface{ Options() *redis.Options }
	cluster interface{ Options() *redis.ClusterOptions }
	ring    interface{ Options() *redis.RingOptions }

	primaryFinder interface {
		MasterForKey(context.Context, string) (*redis.Client, error)
	}
	primaryLister interface {
		ForEachMaster(context.Context, func(context.Context, *redis.Client) error) error
	}
	shardFinder interface {
		GetShardClientForKey(string) (*redis.Client, error)
	}
)

// IsSingle reports whether c talks to one server, directly or through Sentinel.
func IsSingle(c Client) bool {
	_, ok := c.(single)
	return ok
}

// IsCluster reports whether c is a cluster client, which follows redirections.
func IsCluster(c Client) bool {
	_, ok := c.(cluster)
	return ok
}

// IsRing reports whether c is a Ring. A Ring has no slots: it selects a server by the text of a
// key's hash tag.
func IsRing(c Client) bool {
	_, ok := c.(ring)
	return ok
}

// IsAutoPipeliner reports whether c is an AutoPipeliner of go-redis.
func IsAutoPipeliner(c Client) bool {
	_, ok := c.(interface{ IsBlocking() bool })
	return ok
}

// ReadsReplicas reports whether c is a cluster client that sends reads to replicas.
func ReadsReplicas(c Client) bool {
	cluster, ok := c.(cluster)
	return ok && cluster.Options().ReadOnly
}

// PipelineMaker returns the method Pipeline of c if c.Pipelined(ctx, fn) is known to be the same as
// c.Pipeline().Pipelined(ctx, fn), and otherwise nil. This one probe is by type, because a wrapper
// that embeds a client may override Pipelined alone.
func PipelineMaker(c Client) func() redis.Pipeliner {
	if c, ok := c.(*redis.Client); ok {
		return c.Pipeline
	}
	return nil
}

// Reload makes a cluster client reload its slot map, in the background. It does nothing for
// other clients.
func Reload(c Client) {
	if c, ok := c.(interface{ ReloadState(context.Context) }); ok {
		c.ReloadState(context.Background())
	}
}

// ServerOf returns a function that finds the client of the server that has a key. It returns nil if
// c cannot name that server.
func ServerOf(c Client) func(ctx context.Context, key string) (Client, error) {
	switch finder := c.(type) {
	case primaryFinder:
		return func(ctx context.Context, key string) (Client, error) { return finder.MasterForKey(ctx, key) }
	case shardFinder:
		return func(_ context.Context, key string) (Client, error) { return finder.GetShardClientForKey(key) }
	case single:
		return func(context.Context, string) (Client, error) { return c, nil }
	}
	return nil
}

// Database returns the address and the database number that c is configured with. The result is
// false unless c talks to one server.
func Database(c Client) (addr string, db int, ok bool) {
	if c, ok := c.(single); ok {
		return c.Options().Addr, c.Options().DB, true
	}
	return "", 0, false
}

// ListsClusterNodes reports whether Primaries returns the nodes of a Cluster. Unlike IsCluster, it
// also holds for a wrapper that hides its options.
func ListsClusterNodes(c Client) bool {
	_, ok := c.(primaryLister)
	return ok
}

// Primaries returns the clients that ForEachMaster visits. For a Cluster, they include dead primaries.
func Primaries(ctx context.Context, c Client) ([]Client, error) {
	var mu sync.Mutex
	var primaries []Client
	err := ForEachMaster(ctx, c, func(_ context.Context, primary Client) error {
		mu.Lock()
		defer mu.Unlock()
		primaries = append(primaries, primary)
		return nil
	})
	return primaries, err
}

// ForEachMaster calls fn with a client of each primary or shard, concurrently, and returns the first
// error. If c cannot list its servers, fn is called once with c.
func ForEachMaster(ctx context.Context, c Client, fn func(context.Context, Client) error) error {
	type visitor = func(context.Context, *redis.Client) error
	visit := func(ctx context.Context, server *redis.Client) error { return fn(ctx, server) }
	switch c := c.(type) {
	case primaryLister:
		return c.ForEachMaster(ctx, visit)
	case interface {
		ForEachShard(context.Context, visitor) error
	}:
		return c.ForEachShard(ctx, visit)
	}
	return fn(ctx, c)
}
