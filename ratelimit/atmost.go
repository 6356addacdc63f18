package ratelimit

import (
	"context"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/redisstore"
)

// AllowAtMost allows as many of n events as the limit has room for now, counts them, and returns
// their number. Use it to size a batch. n may exceed the limit, but must be at least 1.
//
// The Result is that of AllowN for the returned number, so Refund returns all of those events, and
// SetCost keeps the ones that you used. If the number is 0, the Result is that of a denied Allow:
// RetryAfter is the time until one event fits. Only such a denial starts a block (Options.BlockFor)
// or enters Options.DenyCache.
//
// AllowAtMost makes one decision if all events fit, and otherwise two. If other callers take the
// room in between, it makes up to four, and may allow fewer events than fit. A sliding window allows
// at most 10000 events in one call. LimitFor and Options.Observe are called once.
//
// After a failure, AllowAtMost does not ask Redis again. FailOpen then allows n events up to the limit,
// FailClosed none, and FailLocal as many as fit in this process's count.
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
// Each step is an ordinary decision that counts all of its events or none, so the limit holds.
func (l *Limiter) decideAtMost(ctx context.Context, req meter.Request) (int, Result, error) {
	for _, limit := range req.Limits {
		if !limit.IsUnlimited() {
			req.N = min(req.N, limit.Size(), redisstore.MaxCost(l.algorithm))
		}
	}
	var r Result
	var err error
	for attempt := 1; ; attempt++ {
		req.N = max(req.N, 1) // Without room, the denial is that of a single event.
		req.Tentative = req.N > 1
		if r.cause != nil { // Redis has failed, and may have counted the last request.
			r, err = l.decideWithoutRedis(ctx, req, r.cause)
		} else {
			r, err = l.decide(ctx, req)
		}
		switch {
		case r.Allowed:
			return req.N, r, nil
		case err != nil || !req.Tentative:
			return 0, r, err
		case attempt == 1:
			req.N = min(req.N, r.Remaining)
		case attempt == 2:
			req.N = min(req.N, r.Remaining/2)
		default:
			req.N = 1
		}
	}
}
