package redistest_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestLatency(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const roundTrip = 100 * time.Millisecond
		n, ctx := s.Network(t), t.Context()
		n.SetLatency(roundTrip)
		c := n.Client(t)
		began := time.Now()
		require.NoError(t, c.Ping(ctx).Err())
		require.GreaterOrEqual(t, time.Since(began), 3*roundTrip, "TCP, HELLO and PING")

		began = time.Now()
		require.Equal(t, roundTrip/2, c.Time(ctx).Val().Sub(began), "the request takes half of the time")
		require.Equal(t, roundTrip, time.Since(began))

		long := func(p redis.Pipeliner) error {
			for range 1000 {
				p.Incr(ctx, "n")
			}
			return nil
		}
		redistest.Must[[]redis.Cmder](t)(c.Pipelined(ctx, long)) // pipelines have connections of their own
		began = time.Now()
		redistest.Must[[]redis.Cmder](t)(c.Pipelined(ctx, long))
		require.Equal(t, roundTrip, time.Since(began))
	})
}
