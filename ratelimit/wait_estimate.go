package ratelimit

import (
	"math"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// This file has the two estimates that Wait derives from a limit's rate: how long a line takes, and how
// many of its waiters must ask at once.

// queueTime returns a lower bound on the wait of a denied request behind callers whose events cost costAhead.
func (l *Limiter) queueTime(req meter.Request, denial Result, costAhead int) time.Duration {
	longest := 0.0
	for i, rule := range denial.policies() {
		// Remaining events fit now, and one more after rule.more. The rest follow at the limit's rate.
		limit, rest := req.Limits[i], float64(costAhead)+float64(req.N-rule.Remaining-1)
		if !limit.Counts() || rest < 0 {
			continue
		}
		periods := rest / float64(limit.Events)
		if !l.rules[i].IsBucket(limit) { // A window may allow all its events at its start.
			periods = math.Floor(periods)
		}
		longest = max(longest, float64(rule.more)+periods*float64(limit.Per))
	}
	return time.Duration(min(longest, float64(quota.MaxPer)))
}

// inFlightCap is the most queued waiters of one key that ask Redis at once.
const inFlightCap = 64

// catchUpIfBehind lets several queued waiters ask at once if the line is slower than the limit. It is if a
// waiter had to queue, and then found its events allowed without a wait: one request for each round trip
// is too few for a high rate or a distant Redis.
func (w *waiter) catchUpIfBehind(counted *attempt) {
	if counted.isFirst || counted.result.wait > 0 {
		return
	}
	roundTrip, eventsPerTrip := time.Since(counted.began), 0.0
	for _, limit := range w.req.Limits {
		if limit.Counts() {
			eventsPerTrip = max(eventsPerTrip, float64(limit.Events)*float64(roundTrip)/float64(limit.Per))
		}
	}
	maxInFlight := int(min(1+2*eventsPerTrip/float64(w.req.N), inFlightCap)) // twice the rate, to catch up
	if !w.takesReservations() {
		// Concurrent requests arrive in any order. All of them must fit, together with those that are still
		// in flight, or an earlier caller could be left to wait a whole window behind a later one.
		maxInFlight = min(maxInFlight, max(counted.result.Remaining/(2*w.req.N), 1))
	}
	w.ticket.SetMaxInFlight(maxInFlight)
}
