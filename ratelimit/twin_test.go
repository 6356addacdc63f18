package ratelimit_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Each algorithm and its twin in NewRules get the same random calls, and must give the same results.
func TestRulesAgreeWithTheirTwins(t *testing.T) {
	t.Parallel()
	for name, algorithm := range map[string]ratelimit.Algorithm{
		"fixed window": ratelimit.FixedWindow, "sliding counter": ratelimit.SlidingCounter, "token bucket": ratelimit.TokenBucket,
	} {
		for seed := range uint64(redistest.Long().Seconds()) {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				t.Parallel()
				redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
					var p plan
					c, limit := client(t, s), ratelimit.Limit{Events: 7, Per: 3 * time.Second}
					alone := must(t)(algorithms[name](c, "alone", limit, p.options()))
					rule := must(t)(rules(algorithm)(c, "rule", limit, p.options()))
					random := rand.New(rand.NewPCG(seed, 0))
					compareTwins(t, random, alone, rule, func() {
						if limit.Events = 3 + random.IntN(9); algorithm == ratelimit.TokenBucket {
							limit.Burst = 10 * random.IntN(3)
						}
						p.set(limit)
					})
				})
			})
		}
	}
}

func compareTwins(t *testing.T, random *rand.Rand, a, b *ratelimit.Limiter, changeLimit func()) {
	visible := func(r ratelimit.Result) string {
		return fmt.Sprint(r.Allowed, r.Limit, r.Remaining, r.RetryAfter, r.ResetAfter, r.More())
	}
	var results [3][2]ratelimit.Result
	for step := range 100 {
		n, pair := 1+random.IntN(3), &results[random.IntN(len(results))]
		switch random.IntN(8) {
		case 0:
			time.Sleep(time.Duration(random.ExpFloat64()*3000) * time.Millisecond)
		case 1:
			changeLimit()
		case 2:
			cost := random.IntN(4) * random.IntN(6)
			require.NoError(t, errors.Join(pair[0].SetCost(ctx, cost), pair[1].SetCost(ctx, cost)))
		case 3:
			waits := []*waitCall{startWait(a, "u", n), startWait(b, "u", n), startWait(a, "u", 3), startWait(b, "u", 3)}
			require.Equal(t, visible(peek(t, a, "u")), visible(peek(t, b, "u")), "step %d", step)
			require.Equal(t, waits[2].cancel() == nil, waits[3].cancel() == nil, "step %d", step)
			require.Equal(t, waits[0].cancel() == nil, waits[1].cancel() == nil, "step %d", step)
		default:
			pair[0], pair[1] = take(t, a, "u", n), take(t, b, "u", n)
			require.Equal(t, visible(pair[0]), visible(pair[1]), "step %d", step)
		}
	}
}

// The bucket is full again, and may have expired, before the true cost is known.
func TestLateSetCost(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"token bucket", "rule of bucket"} {
		for delay, remaining := range map[time.Duration]int{8 * time.Second: 72_000, 14 * time.Second: 81_000} {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				l := must(t)(algorithms[name](client(t, s), "x", ratelimit.PerMinute(90_000), nil))
				r := take(t, l, "u", 3000)
				time.Sleep(delay)
				require.NoError(t, r.SetCost(ctx, 30_000))
				require.Equal(t, remaining, peek(t, l, "u").Remaining, name)
			})
		}
	}
}
