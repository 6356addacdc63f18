package topology

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// slotMapTimeout is how long one node may take to send the slot map before the next is asked.
const slotMapTimeout = time.Second

// LoadSlotMap reads the slot map of a new cluster client, and limits how long this and every later
// reload waits for one node. go-redis asks the nodes one by one in random order, so a master that
// hangs would hide its own failover for a whole ReadTimeout. This first time, the node at seed may
// take as long as ctx allows.
func LoadSlotMap(ctx context.Context, c *redis.ClusterClient, seed string) error {
	c.OnNewNode(func(node *redis.Client) { node.AddHook(slotMapLimit{node.Options().Addr}) })
	return c.ForEachMaster(context.WithValue(ctx, seedKey{}, seed), func(context.Context, *redis.Client) error { return nil })
}

type seedKey struct{}

// slotMapLimit is the hook that applies slotMapTimeout to the node at addr.
type slotMapLimit struct{ addr string }

func (l slotMapLimit) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		switch cmd.(type) {
		case *redis.ClusterShardsCmd, *redis.ClusterSlotsCmd:
			if ctx.Value(seedKey{}) != l.addr {
				limited, cancel := context.WithTimeout(ctx, slotMapTimeout)
				defer cancel()
				return next(limited, cmd)
			}
		}
		return next(ctx, cmd)
	}
}

func (slotMapLimit) DialHook(next redis.DialHook) redis.DialHook { return next }

func (slotMapLimit) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
