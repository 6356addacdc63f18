package ratelimit

import (
	"context"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// decideOrBlock decides a request under Options.BlockFor. A block has a Redis key of its own, so it
// survives the end of a window and changes of the limit.
func (l *Limiter) decideOrBlock(ctx context.Context, req meter.Request) (meter.Decision, error) {
	left, err := l.store.Blocked(ctx, req.Key)
	if err != nil {
		return meter.Decision{}, err
	}
	l.local.NoteBlock(req.Key, left)
	if left > 0 && req.Tentative { // The request for a single event follows, and asks the limit.
		return l.blindDecision(req, 0).Blocked(left), nil
	}
	if left > 0 {
		// The limit may deny for even longer. If asking fails, the block is reason enough to deny.
		d, err := l.algorithm.Decide(ctx, req.OrPeek().AsPeek())
		if err != nil {
			d = l.blindDecision(req, 0)
		}
		return d.Blocked(left), nil
	}
	d, err := l.algorithm.Decide(ctx, req.OrPeek())
	if err != nil || d.Counted || req.Purpose != meter.Allowing || req.Tentative {
		return d, err
	}
	// A client must not escape its block by hanging up.
	left, err = l.store.Block(context.WithoutCancel(ctx), req.Key, l.opts.BlockFor)
	if err != nil { // the denial stands, and the next one starts the block
		l.log.lost(ctx, l.wrap("block", err))
		return d, nil
	}
	l.local.NoteBlock(req.Key, left)
	return d.Blocked(left), nil
}
