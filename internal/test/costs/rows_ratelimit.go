package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// long is the period of the limits. The end of a window costs more, and would change the figures of a
// run that meets it.
const long = 10 * 365 * 24 * time.Hour

func limitOf(events int) ratelimit.Limit { return ratelimit.Limit{Events: events, Per: long} }

type constructor func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error)

// twoRules is a constructor for a bucket and a sliding counter.
func twoRules(db redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
	rest := *opts
	rest.LimitFor = nil
	return ratelimit.NewRules(db, name, []ratelimit.Rule{
		{Name: "burst", Limit: limit, LimitFor: opts.LimitFor, Algorithm: ratelimit.TokenBucket},
		{Name: "quota", Limit: limitOf(100_000)},
	}, &rest)
}

func limiterRows() []row {
	return slices.Concat(
		algorithmRows("fixed", ratelimit.NewFixedWindow),
		[]row{
			limiterRow("fixed: allowed, per second", ratelimit.NewFixedWindow, ratelimit.PerSecond(10_000), ratelimit.Options{}, allow),
			blockRow("fixed: BlockFor, allowed", ratelimit.NewFixedWindow, 1000),
			blockRow("fixed: BlockFor, blocked", ratelimit.NewFixedWindow, 1),
		},
		algorithmRows("anchored", ratelimit.NewAnchoredWindow),
		algorithmRows("log", ratelimit.NewSlidingWindow),
		[]row{{"log: allowed, an entry leaves", prepareOldEntries}},
		algorithmRows("counter", ratelimit.NewSlidingCounter),
		[]row{{"counter: first call of a window", prepareLastWindow}},
		algorithmRows("bucket", ratelimit.NewTokenBucket),
		[]row{
			limiterRow("bucket: allowed, Burst above Events", ratelimit.NewTokenBucket,
				ratelimit.Limit{Events: 1, Per: time.Hour, Burst: 1000}, ratelimit.Options{}, allow),
			blockRow("bucket: BlockFor, allowed", ratelimit.NewTokenBucket, 1000),
			blockRow("bucket: BlockFor, blocked", ratelimit.NewTokenBucket, 1),
			allowAllRow("bucket: AllowAll of 2, allowed", 100_000),
			allowAllRow("bucket: AllowAll of 2, second denies", 1),
		},
		algorithmRows("rules", twoRules),
	)
}

// algorithmRows returns the rows that every algorithm has.
func algorithmRows(algorithm string, build constructor) []row {
	plain := func(name string, events int, call func(*ratelimit.Limiter, int)) row {
		return limiterRow(algorithm+": "+name, build, limitOf(events), ratelimit.Options{}, call)
	}
	plans := func(_ context.Context, key string) (ratelimit.Limit, error) {
		return limitOf(1000 << (key[len(key)-1] % 3)), nil
	}
	return []row{
		plain("allowed", 1000, allow),
		plain("denied", 1, func(l *ratelimit.Limiter, i int) { expect(must(l.Allow(ctx, user(i%users))), i < users) }),
		{algorithm + ": new key", func(db *redis.Client, n int) (func(int), int) {
			return allowEach(must(build(db, "api", limitOf(1000), &ratelimit.Options{Timeout: patience}))), n
		}},
		limiterRow(algorithm+": mixed plans", build, limitOf(1000), ratelimit.Options{LimitFor: plans}, allow),
		plain("Wait, not limited", 1000, func(l *ratelimit.Limiter, i int) { must(l.Wait(ctx, user(i%users))) }),
		plain("Peek", 1000, func(l *ratelimit.Limiter, i int) {
			if i < users {
				allow(l, i)
			}
			must(l.Peek(ctx, user(i%users)))
		}),
		plain("Allow and SetCost", 1000, func(l *ratelimit.Limiter, i int) {
			check(must(l.Allow(ctx, user(i%users))).SetCost(ctx, 2))
		}),
	}
}

func limiterRow(name string, build constructor, limit ratelimit.Limit, opts ratelimit.Options, call func(*ratelimit.Limiter, int)) row {
	opts.Timeout = patience
	return row{name, func(db *redis.Client, _ int) (func(int), int) {
		l := must(build(db, "api", limit, &opts))
		return func(i int) { call(l, i) }, users
	}}
}

func blockRow(name string, build constructor, events int) row {
	return limiterRow(name, build, limitOf(events), ratelimit.Options{BlockFor: time.Hour}, func(l *ratelimit.Limiter, i int) {
		expect(must(l.Allow(ctx, user(i%users))), i/users < events)
	})
}

func allowAllRow(name string, teamEvents int) row {
	return row{name, func(db *redis.Client, _ int) (func(int), int) {
		opts := &ratelimit.Options{Timeout: patience}
		person := must(ratelimit.NewTokenBucket(db, "user", limitOf(1000), opts))
		team := must(ratelimit.NewTokenBucket(db, "team", limitOf(teamEvents), opts))
		return func(i int) {
			expect(must(ratelimit.AllowAll(ctx, person.For(user(i%users)), team.For("team"))), i < teamEvents)
		}, users
	}}
}

// prepareLastWindow gives each key a count in the last window. It moves the stored start of the window
// back instead of waiting for the next one.
func prepareLastWindow(db *redis.Client, n int) (func(int), int) {
	call := allowEach(must(ratelimit.NewSlidingCounter(db, "api", limitOf(1000), &ratelimit.Options{Timeout: patience})))
	call(0)
	start, counts, _ := strings.Cut(must(db.Get(ctx, "ratelimit:api:"+user(0)).Result()), " ")
	state := fmt.Sprint(must(strconv.ParseInt(start, 10, 64))-long.Microseconds(), " ", counts)
	for i := range n {
		check(db.Set(ctx, "ratelimit:api:"+user(i), state, time.Hour).Err())
	}
	return call, n
}

// prepareOldEntries gives each log an entry within the window and one before it, as steady traffic does.
func prepareOldEntries(db *redis.Client, n int) (func(int), int) {
	l := must(ratelimit.NewSlidingWindow(db, "api", limitOf(1000), &ratelimit.Options{Timeout: patience}))
	for i := range n {
		must(l.AllowN(ctx, user(i), 2))
		key := "ratelimit:api:" + user(i)
		first := must(db.ZRange(ctx, key, 0, 0).Result())[0]
		check(db.ZIncrBy(ctx, key, -float64(long.Microseconds()), first).Err())
	}
	return allowEach(l), n
}

// allow is a call whose users take turns.
func allow(l *ratelimit.Limiter, i int) { expect(must(l.Allow(ctx, user(i%users))), true) }

// allowEach returns a call that has another user each time.
func allowEach(l *ratelimit.Limiter) func(int) {
	return func(i int) { expect(must(l.Allow(ctx, user(i))), true) }
}

func expect(r ratelimit.Result, allowed bool) {
	if r.Allowed != allowed {
		panic(fmt.Sprintf("unexpected result: %+v", r))
	}
}
