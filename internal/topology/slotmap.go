package topology

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// slotMapTimeout is how long one node may take to send the slot map before the next is asked.
const slotMapTimeout = time.Second

// NewClusterClient returns a cluster client that limits how long a reload of the slot map waits for
// one node. go-redis asks the nodes one by one in random order, so a primary that hangs would hide its
// own failover for a whole ReadTimeout. The node at seed, which is known to be alive, has no limit
// until the first map has arrived: a new connection over a long distance can take more than a second.
func NewClusterClient(options redis.ClusterOptions, seed string) *redis.ClusterClient {
	options.Addrs = slices.Clone(options.Addrs) // go-redis appends the nodes that it discovers
	c, loaded := redis.NewClusterClient(&options), new(atomic.Bool)
	c.OnNewNode(func(node *redis.Client) {
		node.AddHook(slotMapLimit{isSeed: node.Options().Addr == seed, loaded: loaded})
	})
	return c
}

// slotMapLimit is the hook that applies slotMapTimeout to one node.
type slotMapLimit struct {
	isSeed bool
	loaded *atomic.Bool // whether any node has sent the map
}

func (l slotMapLimit) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		switch cmd.(type) {
		case *redis.ClusterShardsCmd, *redis.ClusterSlotsCmd:
			return l.load(ctx, cmd, next)
		}
		return next(ctx, cmd)
	}
}

func (l slotMapLimit) load(ctx context.Context, cmd redis.Cmder, next redis.ProcessHook) error {
	if !l.isSeed || l.loaded.Load() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, slotMapTimeout)
		defer cancel()
	}
	err := next(ctx, cmd)
	if err == nil {
		l.loaded.Store(true)
	}
	return err
}

func (slotMapLimit) DialHook(next redis.DialHook) redis.DialHook { return next }

func (slotMapLimit) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
