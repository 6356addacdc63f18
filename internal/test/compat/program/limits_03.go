//go:build !release02

package main

import (
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ratelimit"
)

func init() {
	additions["limits"] = append(additions["limits"], changedLimits, siblings, blocks, subscriptions, reservations)
}

type constructor func(client redis.UniversalClient, name string, limit ratelimit.Limit, opts *ratelimit.Options) *ratelimit.Limiter

// algorithms has each way to count one limit. A step names them by their index.
var algorithms = []constructor{
	func(c redis.UniversalClient, name string, l ratelimit.Limit, o *ratelimit.Options) *ratelimit.Limiter {
		return must(ratelimit.NewFixedWindow(c, name, l, o))
	},
	func(c redis.UniversalClient, name string, l ratelimit.Limit, o *ratelimit.Options) *ratelimit.Limiter {
		return must(ratelimit.NewSlidingWindow(c, name, l, o))
	},
	func(c redis.UniversalClient, name string, l ratelimit.Limit, o *ratelimit.Options) *ratelimit.Limiter {
		return must(ratelimit.NewSlidingCounter(c, name, l, o))
	},
	func(c redis.UniversalClient, name string, l ratelimit.Limit, o *ratelimit.Options) *ratelimit.Limiter {
		return must(ratelimit.NewTokenBucket(c, name, l, o))
	},
	rule(ratelimit.SlidingCounter), rule(ratelimit.TokenBucket), rule(ratelimit.FixedWindow),
}

func rule(algorithm ratelimit.Algorithm) constructor {
	return func(c redis.UniversalClient, name string, l ratelimit.Limit, o *ratelimit.Options) *ratelimit.Limiter {
		return must(ratelimit.NewRules(c, name, []ratelimit.Rule{{Name: "rule", Limit: l, Algorithm: algorithm}}, o))
	}
}

// perDays returns a limit under which no event comes back while the test runs.
func perDays(events, days int) ratelimit.Limit {
	return ratelimit.Limit{Events: events, Per: time.Duration(days) * 24 * time.Hour}
}

func showResult(what string, r ratelimit.Result) { say(what, r.Allowed, r.Limit, r.Remaining) }

// changedLimits has another limit in each step. The usage carries over by the tag of the stored value.
func changedLimits(client redis.UniversalClient) {
	events := []int{100, 40, 250, 97}[*step%4]
	for i, open := range algorithms {
		name := fmt.Sprint("changed", i)
		limiter := open(client, name, perDays(events, 10), &ratelimit.Options{Timeout: patient, Namespace: "shop:"})
		showResult(name, must(limiter.AllowN(ctx, "user", 7)))
		showResult(name, must(limiter.Peek(ctx, previous("debtor"))))
		check(must(limiter.Allow(ctx, own("debtor"))).SetCost(ctx, 2*events))
	}
}

// siblings counts one key with every algorithm and two periods. Each has its own count.
func siblings(client redis.UniversalClient) {
	for first := range 2 { // so that the main key has more than one owner
		key, n := fmt.Sprint("user", first), 0
		for i := range algorithms {
			for _, days := range []int{10, 20} {
				open := algorithms[(i+3*first)%len(algorithms)]
				limiter := open(client, "siblings", perDays(100, days), &ratelimit.Options{Timeout: patient})
				n++
				showResult(fmt.Sprint("sibling ", key, " ", n), must(limiter.AllowN(ctx, key, n)))
			}
		}
	}
}

func blocks(client redis.UniversalClient) {
	for i, open := range algorithms {
		name := fmt.Sprint("blocked", i)
		limiter := open(client, name, perDays(5, 10), &ratelimit.Options{Timeout: patient, BlockFor: 100 * time.Hour})
		// The key has events left, so only the block denies this.
		r := must(limiter.Allow(ctx, previous("user")))
		say(name, r.Allowed, r.RetryAfter.Round(time.Hour))
		check(limiter.Reset(ctx, previous("user")))
		showResult(name, must(limiter.Allow(ctx, previous("user"))))
		for range 2 {
			showResult(name, must(limiter.AllowN(ctx, own("user"), 3)))
		}
	}
}

// subscriptions counts in calendar windows with a start of their own.
func subscriptions(client redis.UniversalClient) {
	opts, tokyo := &ratelimit.Options{Timeout: patient}, must(time.LoadLocation("Asia/Tokyo"))
	began := time.Date(2024, 1, 31, 9, 0, 0, 0, tokyo) // a full hour, because the test notices only those
	var targets []ratelimit.Target
	for i, limit := range []ratelimit.Limit{ratelimit.Daily(90, nil), ratelimit.Weekly(80, tokyo), ratelimit.Monthly(70, tokyo)} {
		name := fmt.Sprint("subscription", i)
		limit = limit.StartingAt(began)
		for _, limiter := range []*ratelimit.Limiter{
			must(ratelimit.NewFixedWindow(client, name, perDays(1, 1), opts)).WithLimit(limit),
			must(ratelimit.NewRules(client, name+"-rules", []ratelimit.Rule{{Name: "plan", Limit: limit}}, opts)),
		} {
			showResult(name, must(limiter.AllowN(ctx, "user", 3)))
			targets = append(targets, limiter.For("user"))
		}
	}
	showResult("all", must(ratelimit.AllowAll(ctx, targets...)))
}

// reservations ends the step with a waiter that has reserved the next window, as a crash would.
// Whether or not that window has begun, the next step finds no room for a day.
func reservations(client redis.UniversalClient) {
	startingAt := func(start string) ratelimit.Limit {
		return ratelimit.Daily(1, nil).StartingAt(must(time.Parse(time.RFC3339, start)))
	}
	// Wait reserves only windows that begin within a minute.
	keep(own("window"), time.Now().Add(55*time.Second).Format(time.RFC3339))
	for i, open := range []constructor{algorithms[0], rule(ratelimit.FixedWindow)} {
		name, opts := fmt.Sprint("reserved", i), &ratelimit.Options{Timeout: patient}
		if *step > 0 {
			r := must(open(client, name, startingAt(kept(previous("window"))), opts).Allow(ctx, previous("user")))
			say(name, r.Allowed, r.RetryAfter.Round(time.Hour))
		}
		limit := startingAt(kept(own("window")))
		waiter, observer := open(client, name, limit, opts), open(client, name, limit, opts)
		must(waiter.Allow(ctx, own("user")))
		go func() { must(waiter.Wait(ctx, own("user"))) }()
		await(name, func() bool { return must(observer.Peek(ctx, own("user"))).RetryAfter > time.Hour })
	}
}
