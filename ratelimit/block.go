package ratelimit

import (
	"context"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/script"
)

// decideOrBlock decides a request under Options.BlockFor. A block has a Redis key of its own, so it
// outlasts windows and changes of the limit.
func (l *Limiter) decideOrBlock(ctx context.Context, req request) (decision, error) {
	left, err := l.runBlock(ctx, req.key, reads)
	if err != nil {
		return decision{}, err
	}
	if left > 0 {
		d, err := l.algorithm.decide(ctx, req.orPeek().asPeek()) // the limit may deny for even longer
		if err != nil {
			d = l.blindDecision(req, 0)
		}
		return d.blocked(left), nil
	}
	d, err := l.algorithm.decide(ctx, req.orPeek())
	if err != nil || d.counted || req.purpose != allowing {
		return d, err
	}
	// A client must not escape its block by hanging up.
	left, err = l.runBlock(context.WithoutCancel(ctx), req.key, idempotent, l.opts.BlockFor.Microseconds())
	if err != nil { // the denial stands, and the next one starts the block
		l.store.log.lost(ctx, l.wrap("block", err))
		return d, nil
	}
	return d.blocked(left), nil
}

// runBlock runs block.lua, and lets the local fallback know its result.
func (l *Limiter) runBlock(ctx context.Context, key string, effect effect, args ...any) (time.Duration, error) {
	r, err := l.store.run(ctx, blockScript, effect, l.blockKey(key), args...)
	if err != nil {
		return 0, err
	}
	left := micros(r.numbers[0])
	l.local.noteBlock(key, left)
	return left, nil
}

func (l *Limiter) unblock(ctx context.Context, key string) error {
	_, err := l.store.run(ctx, resetScript, idempotent, l.blockKey(key), "string")
	return err
}

func (l *Limiter) blockKey(key string) script.Keys {
	return script.Keys{l.store.companion("block", key)}
}

// blocked returns the decision for a key that remains blocked for left. The block shows in the rules
// that deny, or else in the tightest, so that a monthly quota does not look used up.
func (d decision) blocked(left time.Duration) decision {
	anyDenies := slices.ContainsFunc(d.rules, func(r RuleResult) bool { return r.RetryAfter > 0 })
	for i, rule := range d.rules {
		if rule.RetryAfter > 0 || (!anyDenies && rule.Remaining == d.Remaining) {
			d.rules[i] = rule.blocked(left)
		}
	}
	d.wait, d.RuleResult = max(d.wait, left), d.RuleResult.blocked(left)
	return d
}

func (r RuleResult) blocked(left time.Duration) RuleResult {
	if r.Remaining > 0 || r.more < left {
		r.more = left
	}
	r.Remaining, r.RetryAfter, r.ResetAfter = 0, max(r.RetryAfter, left), max(r.ResetAfter, left)
	return r
}
