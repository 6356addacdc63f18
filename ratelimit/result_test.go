package ratelimit_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestRefund(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c, key := client(t, s), redistest.ID()
		l := must(t)(build(c, "x", perCentury(10), nil))
		first, second := take(t, l, key, 3), take(t, l, key, 7)
		require.Zero(t, peek(t, l, key).Remaining)
		counter := c.Keys(ctx, "*"+key+"*").Val()[0]
		ttl := c.PTTL(ctx, counter).Val()
		for range 3 {
			require.NoError(t, first.Refund(ctx), "once, however often")
			require.Equal(t, 3, peek(t, l, key).Remaining)
		}
		require.LessOrEqual(t, c.PTTL(ctx, counter).Val(), ttl, "the window remains where it is")
		require.NotEqual(t, time.Duration(-1), c.PTTL(ctx, counter).Val())
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				if err := second.Refund(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		require.Equal(t, 10, peek(t, l, key).Remaining)
	})
}

func TestRefundOfAnEventThatWasNotCounted(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(10), nil)), redistest.ID()
		take(t, l, key, 7)
		for name, r := range map[string]ratelimit.Result{"denied": take(t, l, key, 4), "Peek": peek(t, l, key), "zero": {}} {
			require.NoError(t, r.Refund(ctx))
			require.Equal(t, 3, peek(t, l, key).Remaining, name)
		}
	})
}

func TestSetCost(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(10), nil)), redistest.ID()
		r := take(t, l, key, 4)
		for _, c := range []struct{ cost, remaining int }{{1, 9}, {1, 9}, {10, 0}, {15, 0}, {3, 7}, {0, 10}, {2, 8}} {
			require.NoError(t, r.SetCost(ctx, c.cost))
			require.Equal(t, c.remaining, peek(t, l, key).Remaining, "cost %d", c.cost)
		}
		for _, cost := range []int{-1, 1 << 60} {
			require.ErrorContains(t, r.SetCost(ctx, cost), "the cost is")
		}
		require.Equal(t, 8, peek(t, l, key).Remaining)
	})
}

// A cost above the limit makes later events wait longer.
func TestSetCostAboveTheLimit(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.PerMinute(10), nil))
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
		r := take(t, l, "u", 10)
		before := take(t, l, "u", 5).RetryAfter
		require.NoError(t, r.SetCost(ctx, 30))
		after := take(t, l, "u", 5)
		require.False(t, after.Allowed)
		require.Zero(t, after.Remaining)
		require.GreaterOrEqual(t, after.RetryAfter, before)
		require.LessOrEqual(t, after.RetryAfter, 3*time.Minute)
		time.Sleep(after.RetryAfter)
		require.True(t, take(t, l, "u", 5).Allowed)
	})
}

// The context of a request may have ended when its cost is known.
func TestRefundAfterTheContext(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(10), nil)), redistest.ID()
		ended, cancel := context.WithCancel(ctx)
		r, err := l.AllowN(ended, key, 4)
		require.NoError(t, err)
		cancel()
		require.NoError(t, r.SetCost(ended, 2))
		require.Equal(t, 8, peek(t, l, key).Remaining)
		require.NoError(t, r.Refund(ended))
		require.Equal(t, 10, peek(t, l, key).Remaining)
	})
}

// A late correction creates no key and does not return events that were counted later.
func TestRefundAfterResetAndExpiry(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", ratelimit.PerSecond(5), nil))
		r := take(t, l, "u", 4)
		require.NoError(t, l.Reset(ctx, "u"))
		require.NoError(t, r.Refund(ctx))
		require.Empty(t, c.Keys(ctx, "*").Val())

		r = take(t, l, "u", 4)
		time.Sleep(3 * time.Second)
		take(t, l, "u", 2)
		before := peek(t, l, "u").Remaining
		require.NoError(t, r.Refund(ctx))
		require.Equal(t, before, peek(t, l, "u").Remaining)
		time.Sleep(30 * time.Second)
		require.Empty(t, c.Keys(ctx, "*").Val())
	})
}

// After a Reset, both events are refunded, but only the second was still counted.
func TestRefundOfEverything(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(5), nil)), redistest.ID()
		first := take(t, l, key, 1)
		require.NoError(t, l.Reset(ctx, key))
		second := take(t, l, key, 1)
		require.NoError(t, second.Refund(ctx))
		require.NoError(t, first.Refund(ctx))
		require.Equal(t, 5, peek(t, l, key).Remaining)
	})
}

func TestRefundWithALostReply(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c, key := newFaulty(t, client(t, s)), redistest.ID()
		l := must(t)(build(c, "x", perCentury(10), nil))
		r := take(t, l, key, 4)
		take(t, l, key, 4)
		c.lose(1)
		if err := r.Refund(ctx); err != nil { // a log's entries may be removed again
			require.ErrorContains(t, err, "outcome unknown")
		}
		for range 2 {
			require.NoError(t, r.Refund(ctx), "it is not repeated")
			require.Equal(t, 6, peek(t, l, key).Remaining, "refunded once")
		}
	})
}

func TestRefundThatWasNotSentCanBeRepeated(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := newFaulty(t, client(t, s))
		l := must(t)(build(c, "x", perDay(10), nil))
		r := take(t, l, "u", 4)
		c.set(refuses)
		require.ErrorContains(t, r.Refund(ctx), "connection refused")
		c.heal()
		require.NoError(t, r.Refund(ctx))
		require.Equal(t, 10, peek(t, l, "u").Remaining)
	})
}

func TestSetCostOfTheLargestNumber(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.Limit{Events: 1_000_003, Per: 24 * time.Hour}, nil))
		take(t, l, "u", 1)
		r := take(t, l, "u", 1)
		if err := r.SetCost(ctx, 1<<53-1); err != nil {
			require.ErrorContains(t, err, "at most 10000")
			return
		}
		for range 3 {
			require.False(t, take(t, l, "u", 1).Allowed)
		}
	})
}

func TestSetCostFarAboveTheLimit(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := must(t)(algorithms["token bucket"](client(t, s), "x", ratelimit.Limit{Events: 1_000_003, Per: 24 * time.Hour}, nil))
		take(t, l, "u", 1_000_000)
		require.NoError(t, take(t, l, "u", 1).SetCost(ctx, 1_500_000_000))
		require.False(t, take(t, l, "u", 1000).Allowed)
	})
}
