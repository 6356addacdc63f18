package ratelimit

import (
	"math"
	"time"
)

// A counter counts the events of a window, and, if it slides, also those events of the window
// before that a window which ends now would cover if they had been spread evenly. All times are in
// microseconds.
type counter struct {
	limit       int
	start, stop int64 // of the window, which may lie ahead because events wait for it
	used, last  int   // events in it, and in the window before
	slides      bool
}

// wait returns how long n more events have to wait. n is at most the limit. formulas.lua decides by
// the same formula, so change it there too.
func (c counter) wait(n int, now int64) int64 {
	length, room := c.stop-c.start, c.limit-c.used-n
	switch {
	case room >= c.last || (room >= 0 && !c.slides):
		return max(c.start-now, 0) // nothing overtakes a reserved window
	case room >= 0:
		return max(c.stop-now-covers(length, c.last, room), 0)
	case !c.slides || c.limit-n >= c.used:
		return c.stop - now
	}
	return max(c.stop+length-now-covers(length, c.used, c.limit-n), c.stop-now)
}

// covers returns the longest part of a window that counts for at most room of its events.
func covers(length int64, events, room int) int64 {
	return int64(math.Ceil(float64(length)*float64(room+1)/float64(events))) - 1
}

// remaining returns how many more events are allowed now.
func (c counter) remaining(now int64) int {
	last := 0
	switch {
	case c.start > now:
		return 0
	case c.slides:
		last = int(float64(c.last) * float64(c.stop-now) / float64(c.stop-c.start))
	}
	return max(c.limit-c.used-last, 0)
}

// ruleResult returns how a key stands that wants n events.
func (c counter) ruleResult(n int, now int64) RuleResult {
	r := RuleResult{
		Limit:      c.limit,
		Remaining:  c.remaining(now),
		RetryAfter: micros(c.wait(n, now)),
		ResetAfter: micros(c.wait(c.limit, now)),
	}
	if r.Remaining < c.limit {
		r.more = micros(c.wait(r.Remaining+1, now))
	}
	return r
}

func micros(us int64) time.Duration { return time.Duration(us) * time.Microsecond }
