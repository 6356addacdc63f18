package ratelimit_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// The scripts format counts below 2³¹ in a faster way, so events and corrections cross that value in both
// directions here.
func TestCountsAroundThirtyOneBits(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"fixed window", "anchored window", "sliding counter", "rules"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Run(t, func(t *testing.T, s *redistest.Server) {
				const limit, edge = 1<<53 - 1, 1 << 31
				l, key := must(t)(algorithms[name](client(t, s), "x", perCentury(limit), nil)), redistest.ID()
				first := take(t, l, key, edge-2)
				for used := edge - 1; used <= edge+1; used++ {
					take(t, l, key, 1)
					require.Equal(t, used, limit-peek(t, l, key).Remaining)
				}
				for _, cost := range []int{1, edge - 4, edge - 3, limit - 3, 0} {
					require.NoError(t, first.SetCost(ctx, cost))
					require.Equal(t, cost+3, limit-peek(t, l, key).Remaining)
				}
			})
		})
	}
}
