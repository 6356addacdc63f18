package keyscan

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// IsRetired reports whether work on all primaries of c is complete without one that has failed. That is so
// if the Cluster has declared it dead, and all slots belong to the other primaries in the list. go-redis
// lists such a node until it returns or is forgotten, on Redis 7.0 after every failover.
//
// Having no slots is not enough. A live primary may be importing its first keys, and one that has failed over
// since the list was made has left its keys on a server that is not listed.
//
// IsRetired sends CLUSTER SHARDS, so call it only after a failure. If an ACL refuses that command, go-redis
// has used CLUSTER SLOTS, which lists no primary without slots.
func IsRetired(ctx context.Context, c topology.Client, timeout time.Duration, failed topology.Client, primaries []topology.Client) bool {
	if !topology.ListsClusterNodes(c) {
		return false
	}
	cluster, err := rediscall.NewClient(c, timeout)
	if err != nil {
		return false
	}
	shards, err := rediscall.Do(ctx, cluster, "", redis.NewClusterShardsCmd, "cluster", "shards")
	if err != nil {
		return false
	}
	isOtherPrimary := func(node redis.Node) bool {
		return node.Role == "master" && slices.ContainsFunc(primaries, func(p topology.Client) bool {
			return p != failed && isClientOf(p, node)
		})
	}
	dead := false
	for _, shard := range shards {
		if len(shard.Slots) > 0 && !slices.ContainsFunc(shard.Nodes, isOtherPrimary) {
			return false
		}
		for _, node := range shard.Nodes {
			// Redis sends "fail", and documents "failed".
			dead = dead || (isClientOf(failed, node) && strings.HasPrefix(node.Health, "fail"))
		}
	}
	return dead
}

// isClientOf reports whether go-redis has made server for node. If a node announces no endpoint, or a loopback
// address to a client elsewhere, go-redis substitutes the host that it has asked, so only the port can be compared.
func isClientOf(server topology.Client, node redis.Node) bool {
	addr, _, _ := topology.Database(server)
	host, port, _ := net.SplitHostPort(addr)
	substituted := node.Endpoint == "" || (net.ParseIP(node.Endpoint).IsLoopback() && !net.ParseIP(host).IsLoopback())
	return (host == node.Endpoint || substituted) &&
		(port == strconv.FormatInt(node.Port, 10) || port == strconv.FormatInt(node.TLSPort, 10))
}
