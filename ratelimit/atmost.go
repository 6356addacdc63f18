package ratelimit

import (
	"context"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// AllowAtMost allows as many of n events as the limit has room for now, counts them, and returns
// their number. Use it to size a batch. The Result is that of AllowN for this number, so Refund
// returns all of them, and SetCost keeps those that you used. If the number is 0, the Result is
// that of a denied Allow: RetryAfter is the time until one event fits, and Options.BlockFor applies.
//
// AllowAtMost makes one decision if all events fit, and otherwise two. If other callers take the
// room in between, it makes up to four, and may allow fewer events than fit.
func (l *Limiter) AllowAtMost(ctx context.Context, key string, n int) (int, Result, error) {
	req, err := l.newRequest(ctx, key, n, meter.Allowing)
	if err != nil {
		return 0, Result{}, l.wrap("allow", err)
	}
	began := time.Now()
	allowed, r, err := l.decideAtMost(ctx, req)
	l.observe(ctx, key, began, r, err)
	return allowed, r, l.wrap("allow", err)
}

// decideAtMost asks for all events, then for those that remain, then for half of those that remain, and
// finally for one. Asking for less keeps it from losing every race against a stream of small requests.
func (l *Limiter) decideAtMost(ctx context.Context, req meter.Request) (int, Result, error) {
	for _, limit := range req.Limits {
		req.N = max(min(req.N, limit.Size()), 1)
	}
	var r Result
	var err error
	for attempt := 1; ; attempt++ {
		req.Tentative = req.N > 1
		if r.cause != nil { // Redis has failed, and may have counted the last request
			r, err = l.decideWithoutRedis(ctx, req, r.cause)
		} else {
			r, err = l.decide(ctx, req)
		}
		switch {
		case r.Allowed:
			return req.N, r, nil
		case err != nil || !req.Tentative:
			return 0, r, err
		case attempt < 3:
			req.N = max(min(r.Remaining/attempt, req.N), 1)
		default:
			req.N = 1
		}
	}
}
