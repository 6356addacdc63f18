package main

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit"
)

const (
	limitEvents = 20
	limitBurst  = 10
	slowEvents  = 40
	slowWindow  = 3 * time.Second
)

// limits sends more events than each limiter allows.
func (w *worker) limits(ctx context.Context) error {
	limit := ratelimit.PerSecond(limitEvents)
	burst := limit
	burst.Burst = limitBurst
	rules := []ratelimit.Rule{
		{Name: "fast", Limit: burst, Algorithm: ratelimit.TokenBucket},
		{Name: "slow", Limit: ratelimit.Limit{Events: slowEvents, Per: slowWindow}, Algorithm: ratelimit.SlidingCounter},
	}
	limiters := map[string]*ratelimit.Limiter{}
	var err error
	add := func(name string, l *ratelimit.Limiter, e error) {
		limiters[name] = l
		if e != nil {
			err = e
		}
	}
	l, e := ratelimit.NewFixedWindow(w.client, "fixed", limit, nil)
	add("fixed", l, e)
	l, e = ratelimit.NewSlidingWindow(w.client, "sliding", limit, nil)
	add("sliding", l, e)
	l, e = ratelimit.NewSlidingCounter(w.client, "counter", limit, nil)
	add("counter", l, e)
	l, e = ratelimit.NewTokenBucket(w.client, "bucket", burst, nil)
	add("bucket", l, e)
	l, e = ratelimit.NewRules(w.client, "multi", rules, nil)
	add("multi", l, e)
	if err != nil {
		return err
	}
	var ops []func()
	for name, l := range limiters {
		ops = append(ops, func() { w.request(name, l) })
	}
	w.repeat(ctx, 10, ops...)
	return nil
}

// request sends an event and reports it to the oracle if it was allowed.
func (w *worker) request(name string, l *ratelimit.Limiter) {
	id := []string{"user1", "user{2}"}[rand.IntN(2)]
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	e := admitted{Limiter: name, ID: id, N: 1 + rand.Int64N(2), From: now()}
	result, err := l.AllowN(ctx, id, int(e.N))
	e.To = now()
	switch {
	case err != nil && strings.Contains(err.Error(), "wrong use"):
		w.failed("limit", err)
	case err != nil:
		w.countError("limit: no decision")
	case w.planted("limit", 2):
		e.N = limitEvents + 1 // too many at once, however few calls a busy machine makes
		fallthrough
	case result.Allowed:
		w.did("limit: allowed by " + name)
		var ok bool
		w.ask("Admit", []admitted{e}, &ok)
	default:
		w.did("limit: denied by " + name)
	}
}
