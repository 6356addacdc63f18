package ratelimit

import (
	"context"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/prefetch"
)

// newPrefetcher returns the layer for Options.Prefetch, or nil if that is not set.
func (l *Limiter) newPrefetcher() *prefetch.Prefetcher {
	if l.opts.Prefetch == 0 {
		return nil
	}
	return prefetch.New(prefetch.Config{
		Counter: l.algorithm, Rules: l.rules, Hold: l.opts.Prefetch, ErrNoReply: ErrNoReply,
		Refunded: func(key string, err error) {
			l.denied.forget(key) // The held events may have caused the denial.
			l.log.lost(context.Background(), l.wrap("refund prefetched events of", err))
		},
	})
}

// resetInRedis resets a key, together with the events that this process holds of it.
func (l *Limiter) resetInRedis(ctx context.Context, req meter.Request) error {
	if l.prefetcher != nil {
		return l.prefetcher.Reset(ctx, req.Key, req.Limits)
	}
	return l.algorithm.Reset(ctx, req.Key, req.Limits)
}

// correctInRedis changes the cost of an event. With Options.Prefetch, an increase also counts against
// the events that this process holds.
func (l *Limiter) correctInRedis(ctx context.Context, c meter.Correction) error {
	if l.prefetcher != nil {
		return l.prefetcher.Correct(ctx, c)
	}
	return l.algorithm.Correct(ctx, c)
}
