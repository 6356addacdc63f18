package ratelimit

import (
	"math"
	"time"
)

// A tally is what a key has used of a rule in this process. Tallies are immutable and comparable. All
// times are in microseconds, and at is the time of the events.
type tally interface {
	result(limit Limit, n int, now int64) RuleResult
	add(limit Limit, n int, now, at int64) tally
	correct(limit Limit, by int, now, at int64) tally
}

// A bucketTally follows bucket.lua, which explains how it treats a change of the limit.
type bucketTally struct {
	limit Limit   // under which it was counted
	taken int64   // when the last tokens were taken
	debt  float64 // at that time, in the units of the limit's rate
}

func (b bucketTally) debtAt(now int64) float64 {
	return max(b.debt-float64(now-b.taken)*float64(rateOf(b.limit).perMicro), 0)
}

// isRelieved reports whether the debt could block a smaller limit for more than one period.
func (b bucketTally) isRelieved(limit Limit) bool {
	return b.limit.size() > limit.size() && (b.debt > float64(rateOf(b.limit).empty) || b.debtAt(b.taken+limit.Per.Microseconds()) > 0)
}

// relieved returns the bucket that replaces b under a smaller limit, and from when.
func (b bucketTally) relieved(limit Limit) (_ bucketTally, from int64) {
	old, own := rateOf(b.limit), rateOf(limit)
	overdraft := max(b.debt-float64(old.empty), 0) / float64(old.cost)
	return bucketTally{limit, b.taken, float64(own.empty) + math.Ceil(overdraft*float64(own.cost))}, b.taken + limit.Per.Microseconds()
}

// debtUnder returns the missing tokens as a debt at the rate of a limit.
func (b bucketTally) debtUnder(limit Limit, now int64) float64 {
	debt := b.debtAt(now)
	if limit == b.limit {
		return debt
	}
	old, own := float64(rateOf(b.limit).cost), float64(rateOf(limit).cost)
	part := math.Mod(debt, old)
	debt = min((debt-part)/old*own+math.Ceil(part*own/old), maxEvents)
	if smaller, from := b.relieved(limit); b.isRelieved(limit) && now >= from {
		return min(debt, smaller.debtAt(now))
	}
	return debt
}

// until returns how long n tokens have to wait.
func (b bucketTally) until(limit Limit, n int, now int64) time.Duration {
	r := rateOf(b.limit)
	excess := max(b.debtAt(now)-float64(limit.size()-n)*float64(r.cost), 0)
	wait := micros(int64(math.Ceil(excess / float64(r.perMicro))))
	if b.isRelieved(limit) {
		smaller, from := b.relieved(limit)
		return min(wait, max(micros(from-now), smaller.until(limit, n, now)))
	}
	return wait
}

func (b bucketTally) result(limit Limit, n int, now int64) RuleResult {
	r := rateOf(limit).ruleResult(limit, n, int64(b.debtUnder(limit, now)))
	if limit != b.limit {
		r.RetryAfter, r.ResetAfter = b.until(limit, n, now), b.until(limit, r.Limit, now)
		r.more = b.until(limit, min(r.Remaining+1, r.Limit), now)
	}
	return r
}

func (b bucketTally) add(limit Limit, n int, now, at int64) tally {
	r := rateOf(limit)
	return bucketTally{limit, now, max(b.debtUnder(limit, now), float64((at-now)*r.perMicro)) + float64(int64(n)*r.cost)}
}

func (b bucketTally) correct(limit Limit, by int, now, at int64) tally {
	r := rateOf(b.limit)
	refilled := float64(now-at) * float64(r.perMicro)
	if by > 0 || (b.debtAt(now) > 0 && refilled < float64(limit.size())*float64(r.cost)) {
		b.debt = min(b.debt+float64(by)*float64(r.cost), maxEvents)
	}
	return b
}

// A counterTally follows counter.lua.
type counterTally struct {
	start, stop int64 // of the window, which may lie ahead because of a reservation
	used, last  count // of it, and of the window before
}

type count struct {
	events    int
	overdrawn bool // by a correction, so that the excess carries over
}

func (c count) weight(limit Limit) int {
	if c.overdrawn {
		return c.events
	}
	return min(c.events, limit.Events)
}

func (c count) corrected(limit Limit, by int) count {
	events := max(c.events+by, 0)
	return count{events, events > limit.Events && (c.overdrawn || by > 0)}
}

// advance moves on to the window that contains a later time.
func (t counterTally) advance(limit Limit, to int64) counterTally {
	if to < t.stop {
		return t
	}
	w := windowAt(limit, time.UnixMicro(to)).counter(limit, 0)
	next := counterTally{start: w.start, stop: w.stop}
	if t.stop == w.start {
		next.last = t.used
	}
	return next
}

func (t counterTally) result(limit Limit, n int, now int64) RuleResult {
	t = t.advance(limit, now)
	return counter{
		limit: limit.Events, start: t.start, stop: t.stop, used: t.used.weight(limit), last: t.last.weight(limit), slides: !limit.isCalendar(),
	}.ruleResult(n, now)
}

func (t counterTally) add(limit Limit, n int, _, at int64) tally {
	t = t.advance(limit, at)
	t.used.events += n
	return t
}

func (t counterTally) correct(limit Limit, by int, now, at int64) tally {
	switch t = t.advance(limit, now); {
	case at >= t.start:
		t.used = t.used.corrected(limit, by)
	case at >= t.start-(t.stop-t.start):
		t.last = t.last.corrected(limit, by)
	}
	return t
}
