package ratelimit_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestAllowAll(t *testing.T) {
	t.Parallel()
	c := redistest.OneNode(t).Client(t, func(o *redis.ClusterOptions) { o.ReadTimeout = time.Minute })
	for name, build := range algorithms {
		limiter := func(events int) *ratelimit.Limiter { return must(t)(build(c, redistest.ID(), perCentury(events), nil)) }
		users, orgs, site := limiter(10), limiter(3), limiter(20)
		remain := func(want ...int) {
			t.Helper()
			require.Equal(t, want, []int{peek(t, users, "u").Remaining, peek(t, orgs, "o").Remaining, peek(t, site, "s").Remaining}, name)
		}
		targets := []ratelimit.Target{users.For("u"), orgs.For("o"), site.For("s")}
		allowed, err := ratelimit.AllowAll(ctx, targets...)
		require.NoError(t, err)
		require.True(t, allowed.Allowed)
		require.Equal(t, []int{3, 2}, []int{allowed.Limit, allowed.Remaining})
		require.NoError(t, allowed.SetCost(ctx, 3))
		remain(7, 0, 17)

		denied, err := ratelimit.AllowAll(ctx, targets...)
		require.NoError(t, err)
		require.False(t, denied.Allowed)
		require.Equal(t, 3, denied.Limit)
		require.NoError(t, denied.SetCost(ctx, 5))
		require.ErrorContains(t, second(ratelimit.AllowAll(ctx, users.For("u"), orgs.For(""), site.For("s"))), "the key is empty")
		require.ErrorContains(t, second(ratelimit.AllowAll(ctx, users.For("u"), ratelimit.Target{})), "constructor")
		remain(7, 0, 17)

		require.NoError(t, allowed.Refund(ctx))
		remain(10, 3, 20)
	}
	require.ErrorContains(t, second(ratelimit.AllowAll(ctx)), "no targets")
}

func TestAllowAllRefundsAfterACancellation(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		request, cancel := context.WithCancel(ctx)
		defer cancel()
		l := must(t)(build(client(t, s), "x", perDay(5), &ratelimit.Options{Observe: func(context.Context, ratelimit.Event) { cancel() }}))
		require.ErrorIs(t, second(ratelimit.AllowAll(request, l.For("u"), l.For("v"))), context.Canceled)
		require.Equal(t, 5, peek(t, l, "u").Remaining)
	})
}

func TestForN(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		requests, tokens := must(t)(build(c, "requests", perDay(10), nil)), must(t)(build(c, "tokens", perDay(90), nil))
		requireRemaining := func(want ...int) {
			t.Helper()
			require.Equal(t, want, []int{peek(t, requests, "u").Remaining, peek(t, tokens, "u").Remaining})
		}
		allow := func(targets ...ratelimit.Target) ratelimit.Result {
			t.Helper()
			return redistest.Must[ratelimit.Result](t)(ratelimit.AllowAll(ctx, targets...))
		}
		r := allow(requests.For("u"), tokens.ForN("u", 40))
		requireRemaining(9, 50)
		for _, cost := range []int{0, 60} {
			require.NoError(t, r.SetCost(ctx, cost))
			requireRemaining(9, 90-cost)
		}
		require.False(t, allow(requests.For("u"), tokens.ForN("u", 40)).Allowed)
		require.Equal(t, ratelimit.Never, allow(requests.For("u"), tokens.ForN("u", 91)).RetryAfter)
		require.ErrorContains(t, second(ratelimit.AllowAll(ctx, requests.For("u"), tokens.ForN("u", 0))), "the cost is 0, must be at least 1")
		requireRemaining(9, 30)
		require.NoError(t, r.Refund(ctx))
		requireRemaining(10, 90)

		require.NoError(t, allow(tokens.ForN("u", 1), requests.For("u")).SetCost(ctx, 5))
		requireRemaining(9, 85)
		unlimited := must(t)(build(c, "unlimited", ratelimit.Unlimited, nil))
		require.NoError(t, allow(requests.For("u"), unlimited.ForN("u", 40)).SetCost(ctx, 5))
		requireRemaining(8, 85)
	})
}
