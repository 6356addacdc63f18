package ratelimit

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns"
)

// NewSlidingCounter returns a Limiter that estimates a sliding window from two
// counters.
func NewSlidingCounter(client redispatterns.Client, name string, limit Limit, opts *Options) (*Limiter, error) {
	return newLimiter(client, name, oneRule(SlidingCounter, limit, opts), opts, func(s *store) algorithm { return &slidingCounter{store: s} })
}

// A slidingCounter keeps the state of a counter for each key.
type slidingCounter struct {
	*store
	last lastEncoding
}

var errCalendar = errors.New("only fixed windows support calendar limits")

func (*slidingCounter) check(_ int, limit Limit) error {
	if limit.isCalendar() {
		return errCalendar
	}
	return limit.check(false)
}

func encodeCounter(limit Limit) *encoding {
	return &encoding{args: []any{slidingDigit + periodTag(limit.Per), limit.Events, limit.Per.Microseconds()}, sibling: siblingKind("counter", limit)}
}

func (s *slidingCounter) decide(ctx context.Context, req request) (decision, error) {
	e := s.last.of(req.limits[0], encodeCounter)
	args := req.appendArgs(append(make([]any, 0, 6), e.args...))
	r, err := s.runLocated(ctx, slidingCounterScript, req.effect(atMostOnce), req.key, e.sibling, args...)
	if err != nil {
		return decision{}, err
	}
	if len(r.numbers) == 4 { // from counterfast.lua
		now, used, last := r.numbers[0], r.numbers[1], r.numbers[2]
		d := decision{counted: r.numbers[3] == 1, record: record{at: now}}
		d.RuleResult = slidingResult(e.limit, req.n, now, []int64{now - now%e.limit.Per.Microseconds(), used, last})
		if !d.counted {
			d.wait = max(d.RetryAfter, time.Microsecond) // rounding must not turn a denial around
		}
		return d, nil
	}
	d, report, err := r.decision(1)
	if err == nil {
		d.RuleResult = slidingResult(e.limit, req.n, d.record.at, report)
	}
	return d, err
}

// slidingResult reads a report of counter.lua.
func slidingResult(limit Limit, n int, now int64, report []int64) RuleResult {
	start, used, last := report[0], int(report[1]), int(report[2])
	return counter{limit: limit.Events, start: start, stop: start + limit.Per.Microseconds(), used: used, last: last, slides: true}.ruleResult(n, now)
}

func (s *slidingCounter) correct(ctx context.Context, c correction) error {
	e := s.last.of(c.limits[0], encodeCounter)
	_, err := s.runLocated(ctx, slidingCounterScript, atMostOnce, c.key, e.sibling, c.appendArgs(slices.Clip(e.args))...)
	return err
}

func (s *slidingCounter) reset(ctx context.Context, key string, limits []Limit) error {
	return s.delete(ctx, key, siblingKind("counter", limits[0]), "string")
}
