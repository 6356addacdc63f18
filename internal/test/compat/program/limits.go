package main

import (
	"context"
	"time"
	_ "time/tzdata"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ratelimit"
)

func limits(client redis.UniversalClient) {
	opts := &ratelimit.Options{Timeout: patient}
	tokyo := must(time.LoadLocation("Asia/Tokyo"))
	// No event comes back while the test runs. The period of odd is no multiple of its events.
	even := ratelimit.Limit{Events: 100, Per: 240 * time.Hour}
	odd := ratelimit.Limit{Events: 97, Per: 240 * time.Hour}
	burst := ratelimit.Limit{Events: 7, Per: 24 * time.Hour, Burst: 50}
	plan := func(context.Context, string) (ratelimit.Limit, error) { return odd, nil }

	for i, limiter := range []*ratelimit.Limiter{
		must(ratelimit.NewFixedWindow(client, "fixed", even, opts)),
		must(ratelimit.NewFixedWindow(client, "hour", ratelimit.PerHour(100), opts)),
		must(ratelimit.NewFixedWindow(client, "day", ratelimit.Daily(100, nil), opts)),
		must(ratelimit.NewFixedWindow(client, "week", ratelimit.Weekly(100, tokyo), opts)),
		must(ratelimit.NewFixedWindow(client, "month", ratelimit.Monthly(100, tokyo), opts)),
		must(ratelimit.NewSlidingWindow(client, "window", even, opts)),
		must(ratelimit.NewSlidingWindow(client, "prefix", even, &ratelimit.Options{Timeout: patient, Prefix: "ratelimit:"})),
		must(ratelimit.NewSlidingCounter(client, "counter", even, opts)),
		must(ratelimit.NewTokenBucket(client, "even", even, opts)),
		must(ratelimit.NewTokenBucket(client, "odd", odd, opts)),
		must(ratelimit.NewTokenBucket(client, "burst", burst, opts)),
		must(ratelimit.NewTokenBucket(client, "plan", even, &ratelimit.Options{Timeout: patient, LimitFor: plan})),
		must(ratelimit.NewRules(client, "rules", []ratelimit.Rule{
			{Name: "counter", Limit: even},
			{Name: "bucket", Limit: burst, Algorithm: ratelimit.TokenBucket},
			{Name: "fixed", Limit: odd, Algorithm: ratelimit.FixedWindow},
			{Name: "month", Limit: ratelimit.Monthly(80, tokyo)},
		}, opts)),
	} {
		show := func(what string, r ratelimit.Result) {
			say("limiter", i, what, r.Allowed, r.Limit, r.Remaining)
			for _, rule := range r.Rules {
				say("limiter", i, what, rule.Name, rule.Remaining)
			}
		}
		for _, key := range []string{"user", "{tag}user", "}odd{"} {
			show("peek", must(limiter.Peek(ctx, key)))
			check(must(limiter.AllowN(ctx, key, 3)).Refund(ctx))
			check(must(limiter.Allow(ctx, key)).SetCost(ctx, 4))
			show("wait", must(limiter.WaitN(ctx, key, 2)))
		}
		show("until denied", must(limiter.AllowN(ctx, "greedy", 40)))
		check(limiter.Reset(ctx, "reset"))
		show("after reset", must(limiter.Allow(ctx, "reset")))

		show("debt", must(limiter.Peek(ctx, previous("debtor"))))
		check(must(limiter.Allow(ctx, own("debtor"))).SetCost(ctx, 120))
	}
}
