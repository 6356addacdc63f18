//go:build !release02 && !release03

package main

import (
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ratelimit"
)

func init() {
	// As one of the algorithms, the anchored window also meets changed limits, siblings and blocks.
	algorithms = append(algorithms, func(c redis.UniversalClient, name string, l ratelimit.Limit, o *ratelimit.Options) *ratelimit.Limiter {
		return must(ratelimit.NewAnchoredWindow(c, name, l, o))
	})
	additions["limits"] = append(additions["limits"], weightedTargets, prefetched)
}

// weightedTargets counts a request and its tokens together. The third step exceeds the tokens, so its
// request is refunded.
func weightedTargets(client redis.UniversalClient) {
	opts := &ratelimit.Options{Timeout: patient}
	requests := must(ratelimit.NewAnchoredWindow(client, "requests", perDays(100, 10), opts))
	tokens := must(ratelimit.NewAnchoredWindow(client, "tokens", perDays(1000, 10), opts))
	showResult("weighted", must(ratelimit.AllowAll(ctx, requests.For("user"), tokens.ForN("user", 400))))
	showResult("weighted requests", must(requests.Peek(ctx, "user")))
}

// prefetched leaves counts that Prefetch has written. How many events the process still holds when it
// exits depends on timing, so a step prints only that every allowed event was counted.
func prefetched(client redis.UniversalClient) {
	const limit, calls = 100_000, 50
	for i, open := range []constructor{algorithms[0], algorithms[2], algorithms[3]} {
		name := fmt.Sprint("prefetched", i)
		limiter := open(client, name, perDays(limit, 3650), &ratelimit.Options{Timeout: patient, Prefetch: 100 * time.Millisecond})
		for range calls {
			must(limiter.Allow(ctx, "user"))
		}
		say(name, limit-must(limiter.Peek(ctx, "user")).Remaining >= calls*(*step+1))
	}
}
