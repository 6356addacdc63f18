package ratelimit

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/redispatterns/redispatterns"
)

// NewSlidingWindow returns a Limiter that never allows more than the limit in any
// period of its length.
func NewSlidingWindow(client redispatterns.Client, name string, limit Limit, opts *Options) (*Limiter, error) {
	// Only FailLocal uses the algorithm of the rule. It counts like a sliding counter, without a log.
	return newLimiter(client, name, oneRule(SlidingCounter, limit, opts), opts, func(s *store) algorithm { return &slidingWindow{store: s} })
}

// A slidingWindow keeps a log with an entry for each event.
type slidingWindow struct {
	*store
	last lastEncoding
}

// maxLogged is the number of entries that Redis can add or remove at once without keeping other
// clients waiting for long.
const maxLogged = 10_000

var errLogged = fmt.Errorf("%w: a sliding window counts at most %d events at once; use NewSlidingCounter", errUse, maxLogged)

func (*slidingWindow) check(_ int, limit Limit) error {
	if limit.isCalendar() {
		return errCalendar
	}
	return limit.check(false)
}

func encodeLog(limit Limit) *encoding {
	return &encoding{args: []any{limit.Per.Microseconds(), limit.Events}, sibling: siblingKind("log", limit)}
}

func (s *slidingWindow) decide(ctx context.Context, req request) (decision, error) {
	if req.n > maxLogged {
		return decision{}, errLogged
	}
	e, name := s.last.of(req.limits[0], encodeLog), firstEntry(req)
	args := append(make([]any, 0, 6), name)
	r, err := s.runLocated(ctx, slidingWindowScript, req.effect(idempotent), req.key, e.sibling, req.appendArgs(append(args, e.args...))...)
	if err == nil {
		err = r.check(5)
	}
	if err != nil {
		return decision{}, err
	}
	now, wait, used := r.numbers[0], r.numbers[1], int(r.numbers[2])
	d := decision{wait: micros(wait), record: record{name: name, at: now + wait}}
	d.counted = req.purpose != peeking && d.wait <= req.maxWait
	d.Limit, d.Remaining, d.more, d.ResetAfter = e.limit.Events, max(e.limit.Events-used, 0), micros(r.numbers[3]), micros(r.numbers[4])
	if d.counted { // Wait returns after the wait
		d.more, d.ResetAfter = max(d.more-d.wait, 0), max(d.ResetAfter-d.wait, 0)
	}
	return d, nil
}

func (s *slidingWindow) correct(ctx context.Context, c correction) error {
	if c.to > maxLogged {
		return errLogged
	}
	e := s.last.of(c.limits[0], encodeLog)
	_, err := s.runLocated(ctx, slidingCorrectScript, idempotent, c.key, e.sibling,
		c.record.name, e.limit.Per.Microseconds(), c.cost, c.to, c.record.at)
	return err
}

func (s *slidingWindow) reset(ctx context.Context, key string, limits []Limit) error {
	return s.delete(ctx, key, siblingKind("log", limits[0]), "zset")
}

// firstEntry returns a random name for the first entry of a request, as log.lua describes it. It fits
// into 64 bits, so Redis stores it in little space.
func firstEntry(req request) int64 {
	digit := 1 + rand.Int64N(8)
	if req.maxWait > 0 {
		digit = 9
	}
	return digit*1e17 + logTag(req.limits[0].Per)*1e12 + rand.Int64N(1e12-maxLogged)
}
