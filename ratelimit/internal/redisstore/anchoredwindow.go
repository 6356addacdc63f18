package redisstore

import (
	"context"
	"errors"
	"slices"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// An anchoredWindow keeps the start and the count of each key's window in a string, which expires when
// the window ends. After three events under a limit per minute, it is "1798203224192145 3 0 00467":
//
//	1798203224192145  the start, in microseconds by the clock of Redis
//	3                 the events
//	0 00              constant; with them the value looks like that of a sliding counter with another
//	                  tag, so code that does not know this algorithm leaves it alone
//	467               the tag: 4 for the algorithm, and the period as 6 and 7 zeros
//
// The start also identifies the window, so a correction never changes a later one.
type anchoredWindow struct {
	*Store
	last lastEncoding
}

// NewAnchoredWindow returns the algorithm of ratelimit.NewAnchoredWindow.
func NewAnchoredWindow(s *Store) Algorithm { return &anchoredWindow{Store: s} }

var errAnchoredCalendar = errors.New("an anchored window begins at a key's first event, so it has no calendar limits; use NewFixedWindow")

func (*anchoredWindow) Check(_ int, limit quota.Limit) error {
	if limit.IsCalendar() {
		return errAnchoredCalendar
	}
	return limit.Check(false)
}

func encodeAnchored(limit quota.Limit) *encoding {
	args := []any{limitfmt.AnchoredTag(limit.Per), limit.Events, limit.Per.Microseconds()}
	return &encoding{args: args, sibling: siblingKind("anchored", limit)}
}

// Decide counts the events only if they fit now, whatever MaxWait is. The next window has no start
// before its first event, so nothing can be reserved in it.
func (a *anchoredWindow) Decide(ctx context.Context, req meter.Request) (meter.Decision, error) {
	e, effect := a.last.of(req.Limits[0], encodeAnchored), atMostOnce
	args := append(make([]any, 0, 5), e.args...)
	if req.Purpose == meter.Peeking {
		args, effect = append(args, req.N, "peek"), reads
	} else if req.N != 1 { // The script assumes 1, because each argument costs Redis time.
		args = append(args, req.N)
	}
	r, err := a.runLocated(ctx, anchoredWindowScript, effect, req.Key, e.sibling, args...)
	if err != nil {
		return meter.Decision{}, err
	}
	if err := r.check(2); err != nil {
		return meter.Decision{}, err
	}
	window := meter.Anchored{Limit: e.limit.Events, Used: int(r.numbers[0]), Left: meter.Micros(r.numbers[1])}
	if len(r.numbers) > 2 {
		return meter.Decision{Counted: true, Status: window.Status(0), Record: meter.Record{At: r.numbers[2]}}, nil
	}
	status := window.Status(req.N)
	return meter.Decision{Wait: status.RetryAfter, Status: status}, nil
}

func (a *anchoredWindow) Correct(ctx context.Context, c meter.Correction) error {
	e := a.last.of(c.Limits[0], encodeAnchored)
	args := append(slices.Clip(e.args), c.To-c.Cost, c.Record.At)
	_, err := a.runLocated(ctx, anchoredWindowScript, atMostOnce, c.Key, e.sibling, args...)
	return err
}

func (a *anchoredWindow) Reset(ctx context.Context, key string, limits []quota.Limit) error {
	return a.delete(ctx, key, siblingKind("anchored", limits[0]), "string")
}
