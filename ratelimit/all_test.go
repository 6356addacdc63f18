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
