package ratelimit

import (
	"context"
	"errors"
	"time"
)

// A FailurePolicy decides about events while Redis is unavailable.
type FailurePolicy uint8

const (
	FailWithError FailurePolicy = iota // return the error
	FailOpen                           // allow
	FailClosed                         // deny; Wait returns the error, and Middleware responds with 503
	FailLocal                          // count in this process only: n servers allow about n times the limit
)

// closedRetry is the RetryAfter of events that FailClosed denies. The middleware does not send it,
// because it responds with 503.
const closedRetry = time.Second

// decideWithoutRedis applies Options.OnFailure to a request about which Redis has not decided. It
// returns the cause if the caller has canceled the request or has made a mistake, and for Wait with
// FailClosed. If the caller's deadline passes, Redis has failed.
func (l *Limiter) decideWithoutRedis(ctx context.Context, req request, cause error) (Result, error) {
	policy := l.opts.OnFailure
	if errors.Is(cause, errUse) || errors.Is(ctx.Err(), context.Canceled) || (policy == FailClosed && req.purpose == waiting) {
		policy = FailWithError
	}
	var d decision
	switch policy {
	case FailWithError:
		return Result{}, cause
	case FailLocal:
		d = l.local.decide(req.orPeek())
	case FailOpen:
		d = l.blindDecision(req, 0)
	case FailClosed:
		d = l.blindDecision(req, closedRetry)
	}
	if l.opts.Observe == nil {
		l.store.log.tookOver(ctx, policy, cause)
	}
	r := l.result(req, d)
	if r.event != nil {
		r.event.local = true
	}
	r.Source, r.cause = FromFailurePolicy, cause
	return r, nil
}

// blindDecision returns a decision without the counts of the key: nothing is known to remain.
func (l *Limiter) blindDecision(req request, wait time.Duration) decision {
	all := make([]RuleResult, len(req.limits))
	for i, limit := range req.limits {
		all[i] = RuleResult{Limit: limit.size(), RetryAfter: wait}
	}
	return combine(l.rules, req.limits, all)
}
