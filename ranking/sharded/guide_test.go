package sharded_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// The recipe can be repeated after a failure at any of its round trips, and can run twice at once.
func TestReshard(t *testing.T) {
	t.Parallel()
	s, ctx, open := redistest.Real(t), t.Context(), redistest.Must[*sharded.Leaderboard](t)
	name, scores := redistest.ID(), map[string]float64{}
	for i := range 50 {
		scores[fmt.Sprint("player:", i)] = float64(i / 2)
	}
	from := open(sharded.New(s.Client(t), name, 2, nil))
	require.NoError(t, from.SetMany(ctx, scores))
	top := redistest.Must[[]ranking.Entry](t)

	c, tripsLeft := s.Client(t), atomic.Int32{}
	c.AddHook(redistest.Around(func(_ []redis.Cmder, send func() error) error {
		if tripsLeft.Add(-1) == 0 {
			return redis.ErrClosed
		}
		return send()
	}))
	for trip, hasFailed := int32(1), true; hasFailed; trip++ {
		src, dst := open(sharded.New(c, name, 2, nil)), open(sharded.New(c, redistest.ID(), 3, nil))
		tripsLeft.Store(trip)
		_ = reshard(ctx, src, dst)
		hasFailed = tripsLeft.Swap(0) <= 0
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() { assert.NoError(t, reshard(ctx, src, dst)) })
		}
		wg.Wait()
		require.Equal(t, top(from.Top(ctx, 100)), top(dst.Top(ctx, 100)), "failure at trip %d", trip)
	}
}
