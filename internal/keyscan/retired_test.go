package keyscan_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// A drainedCluster has three primaries, of which the first has no slots.
type drainedCluster struct {
	*redistest.Cluster
	admins []*redis.Client
	keys   []string // sorted; some are on each of the other primaries
}

func newDrainedCluster(t *testing.T) drainedCluster {
	ctx := t.Context()
	c := drainedCluster{Cluster: redistest.OwnCluster(t, 3, time.Minute), keys: strings.Fields("a b c d e f g h")}
	for _, addr := range c.Addrs {
		admin := redis.NewClient(&redis.Options{Addr: addr})
		t.Cleanup(func() { _ = admin.Close() })
		c.admins = append(c.admins, admin)
	}
	// The last node has the highest epoch, so the others accept its claim.
	_, err := c.admins[2].TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.ClusterDelSlotsRange(ctx, 0, rediskey.Slots/3-1)
		p.ClusterAddSlotsRange(ctx, 0, rediskey.Slots/3-1)
		return nil
	})
	require.NoError(t, err)
	c.configure(t, "cluster-node-timeout", "4000") // nodes exchange their slots after half of it
	for _, admin := range c.admins {
		redistest.Eventually(t, func() bool {
			//lint:ignore SA1019 Unlike CLUSTER SHARDS, it lists the owners in the order of their slots.
			slots := admin.ClusterSlots(ctx).Val()
			return len(slots) == 3 && slots[0].Nodes[0].Addr == c.Addrs[2]
		}, "the slots have moved")
	}
	c.configure(t, "cluster-node-timeout", "60000")
	client := c.client(t)
	for _, key := range c.keys {
		require.NoError(t, client.Set(ctx, key, "", 0).Err())
	}
	return c
}

// configure changes a setting of the primaries that have slots.
func (c drainedCluster) configure(t *testing.T, name, value string) {
	for _, admin := range c.admins[1:] {
		require.NoError(t, admin.ConfigSet(t.Context(), name, value).Err())
	}
}

func (c drainedCluster) client(t *testing.T, set ...func(*redis.ClusterOptions)) *redis.ClusterClient {
	return c.Client(t, append(set, func(o *redis.ClusterOptions) {
		if o.Dialer == nil {
			o.Addrs = []string{c.Addrs[1]}
		}
		o.DialerRetries = 1
	})...)
}

// awaitDeath waits until the other nodes have declared the first one dead, and serve their slots.
func (c drainedCluster) awaitDeath(t *testing.T) {
	ctx := t.Context()
	c.configure(t, "cluster-node-timeout", "1000")
	isSettled := func() bool {
		return !slices.ContainsFunc(c.admins[1:], func(admin *redis.Client) bool {
			return strings.Count(admin.ClusterNodes(ctx).Val(), "master,fail ") != 1 ||
				!strings.Contains(admin.ClusterInfo(ctx).Val(), "cluster_state:ok")
		})
	}
	redistest.Eventually(t, isSettled, "the node is declared dead")
	c.configure(t, "cluster-node-timeout", "60000")
}

// scanAll returns the sorted keys that a scan has yielded, and its error.
func scanAll(ctx context.Context, c topology.Client, timeout time.Duration) (keys []string, err error) {
	for page, pageErr := range keyscan.Pages(ctx, c, timeout, "*") {
		keys, err = append(keys, page...), pageErr
	}
	slices.Sort(keys)
	return keys, err
}

// hiddenOptions is a wrapper that can list the primaries, but does not tell what kind of client it has.
type hiddenOptions struct {
	topology.Client
	cluster *redis.ClusterClient
}

func (w hiddenOptions) ForEachMaster(ctx context.Context, fn func(context.Context, *redis.Client) error) error {
	return w.cluster.ForEachMaster(ctx, fn)
}

func TestPagesWithAPrimaryWithoutSlots(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newDrainedCluster(t)
	requireKeys := func(t *testing.T, client topology.Client, want []string) {
		t.Helper()
		keys, err := scanAll(ctx, client, redistest.Patience)
		require.NoError(t, err)
		require.Equal(t, want, keys)
	}

	t.Run("alive and importing", func(t *testing.T) {
		const key = "{a}imported"
		require.NoError(t, c.admins[0].Do(ctx, "cluster", "setslot", rediskey.Slot(key), "importing", c.admins[2].ClusterMyID(ctx).Val()).Err())
		_, err := c.admins[0].Pipelined(ctx, func(p redis.Pipeliner) error {
			p.Do(ctx, "asking")
			return p.Set(ctx, key, "", 0).Err()
		})
		require.NoError(t, err)
		client := c.client(t)
		sent := redistest.Count(client)
		requireKeys(t, client, append(slices.Clone(c.keys), key))
		require.Empty(t, sent.Commands(), "the Cluster is asked only after a failure")

		require.NoError(t, c.admins[0].ACLSetUser(ctx, "default", "-scan").Err())
		_, err = scanAll(ctx, client, redistest.Patience)
		require.ErrorContains(t, err, "NOPERM")
	})

	c.Nodes[0].Kill()
	c.awaitDeath(t)

	t.Run("dead", func(t *testing.T) {
		client := c.client(t)
		requireKeys(t, client, c.keys)
		requireKeys(t, hiddenOptions{client, client}, c.keys)
	})

	t.Run("with the ACL of each release", func(t *testing.T) {
		for _, rules := range []string{"+cluster|slots", "+cluster|slots +cluster|shards"} {
			for _, admin := range c.admins[1:] {
				require.NoError(t, admin.ACLSetUser(ctx, "app", strings.Fields("reset on >secret ~* +scan +command +asking "+rules)...).Err())
			}
			requireKeys(t, c.client(t, func(o *redis.ClusterOptions) { o.Username, o.Password = "app", "secret" }), c.keys)
		}
	})

	t.Run("under another name than the nodes announce", func(t *testing.T) {
		viaName := func(o *redis.ClusterOptions) {
			o.Addrs = []string{strings.Replace(c.Addrs[1], "127.0.0.1", "redis.test", 1)}
			o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				_, port, _ := net.SplitHostPort(addr)
				return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+port)
			}
		}
		requireKeys(t, c.client(t, viaName), c.keys)
		c.configure(t, "cluster-preferred-endpoint-type", "unknown-endpoint")
		defer c.configure(t, "cluster-preferred-endpoint-type", "ip")
		requireKeys(t, c.client(t, viaName), c.keys)
	})

	t.Run("replaced by a server that is not listed", func(t *testing.T) {
		client, listed := c.client(t), []topology.Client{c.admins[0], c.admins[1], c.admins[2]}
		require.True(t, keyscan.IsRetired(ctx, client, redistest.Patience, listed[0], listed))
		require.False(t, keyscan.IsRetired(ctx, client, redistest.Patience, listed[0], listed[:2]))
	})

	t.Run("beside a dead primary with slots", func(t *testing.T) {
		c.Nodes[2].Kill()
		_, err := scanAll(ctx, c.client(t), redistest.Patience)
		require.Error(t, err)
	})
}

func TestPagesWithAHangingPrimaryWithoutSlots(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	ctx, c := t.Context(), newDrainedCluster(t)
	for _, admin := range c.admins {
		require.NoError(t, admin.ConfigSet(ctx, "cluster-announce-hostname", "localhost").Err())
	}
	c.configure(t, "cluster-preferred-endpoint-type", "hostname")
	c.configure(t, "cluster-node-timeout", "4000")
	for _, admin := range c.admins[1:] {
		redistest.Eventually(t, func() bool { return strings.Count(admin.ClusterNodes(ctx).Val(), ",localhost") == 3 }, "the names are known")
	}
	require.NoError(t, c.Nodes[0].Pause())
	c.awaitDeath(t)

	keys, err := scanAll(ctx, c.client(t), 3*time.Second)
	require.NoError(t, err)
	require.Equal(t, c.keys, keys)
}
