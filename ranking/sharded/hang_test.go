package sharded

import (
	"context"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// A client without ContextTimeoutEnabled has a limit on abandoned calls. Reads of all shards reach it
// while one server hangs, and must not stop a call that only needs healthy servers.
func TestHangingServerSparesCallsToOthers(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		networks := map[string]*redistest.Network{"127.0.0.1:1": s.Network(t), "127.0.0.1:2": s.Network(t)}
		ring := redis.NewRing(&redis.RingOptions{
			Addrs:    map[string]string{"one": "127.0.0.1:1", "two": "127.0.0.1:2"},
			PoolSize: 1000, ReadTimeout: time.Hour, HeartbeatFrequency: 24 * time.Hour,
			Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
				return networks[addr].Dial(ctx, network, addr)
			},
		})
		defer ring.Close()
		serverOf := func(key string) string { return must(ring.GetShardClientForKey(key)).Options().Addr }
		b := must(New(ring, "game", 8, nil))
		healthy, member := serverOf(b.marker), ""
		for i := 0; member == "" || serverOf(b.shardOf(member).key) != healthy; i++ {
			member = strconv.Itoa(i)
		}
		must(b.Set(background, member, 1))

		for addr, network := range networks {
			if addr != healthy {
				network.Begin(redistest.Stall)
				defer network.End()
			}
		}
		for range 100 {
			require.Error(t, failure(b.Count(background)))
		}
		require.ErrorContains(t, failure(b.Count(background)), "too many calls")
		require.NoError(t, b.Remove(background, member))
		require.Zero(t, must(ring.Exists(background, b.shardOf(member).key).Result()))
	})
}
