package meter

import (
	"math"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// A Bucket is the state of a token bucket, as an immutable and comparable value. Together with Rate, it is
// the only copy in Go of the arithmetic of bucket.lua, and a seeded test compares the two.
//
// A bucket records the limit under which tokens were last taken, and refills at that rate until tokens are
// taken under another limit. A denial under a lower limit therefore leaves the debt as it is.
//
// Methods take the caller's limit, and times in microseconds. The argument at is the time of the events,
// which is in the future for a reservation.
type Bucket struct {
	limit   quota.Limit // limit under which tokens were last taken
	takenAt int64       // when tokens were last taken
	debt    float64     // tokens that were missing at takenAt, in the units of the limit's Rate

	// deepSince is when the debt came to exceed the bucket or one period, or 0 if it has not since tokens
	// were last taken. Only such a debt could block a smaller limit for more than a period.
	deepSince int64
}

// FullBucket returns the bucket of a key that has used nothing.
func FullBucket(limit quota.Limit) Bucket { return Bucket{limit: limit} }

// Status returns the key's status for a request of n tokens.
func (b Bucket) Status(limit quota.Limit, n int, now int64) Status {
	s := RateOf(limit).Status(limit, n, int64(b.debtUnder(limit, now)))
	if limit != b.limit { // The waits follow the recorded rate.
		s.RetryAfter, s.ResetAfter = b.until(limit, n, now), b.until(limit, s.Limit, now)
		s.More = b.until(limit, min(s.Remaining+1, s.Limit), now)
	}
	return s
}

// Take returns the bucket after n tokens are taken under the caller's limit.
func (b Bucket) Take(limit quota.Limit, n int, now, at int64) Bucket {
	r := RateOf(limit)
	debt := max(b.debtUnder(limit, now), r.refill(at-now)) + r.debtOf(n)
	return Bucket{limit: limit, takenAt: now, debt: debt}.noteDepth(now)
}

// Correct returns the bucket after the cost of earlier events has changed. It ignores a refund if the
// bucket is full, or has had time to refill completely since the events.
func (b Bucket) Correct(limit quota.Limit, by int, now, at int64) Bucket {
	r := RateOf(b.limit)
	if by > 0 || (b.debtAt(now) > 0 && r.refill(now-at) < r.debtOf(limit.Size())) {
		b.debt = min(b.debt+r.debtOf(by), quota.MaxEvents)
	}
	return b.noteDepth(now)
}

// Upgrade moves a bucket that denies n tokens to the caller's limit, if that pays off the debt sooner.
// Otherwise the tokens cannot be reserved, because a bucket cannot have one rate now and another later.
func (b Bucket) Upgrade(limit quota.Limit, n int, now int64) (_ Bucket, canReserve bool) {
	switch {
	case limit == b.limit || b.until(limit, n, now) == 0:
		return b, true
	case limit.Events >= b.limit.Events && !b.needsDebtCap(limit):
		return b.Take(limit, 0, now, now), true
	}
	return b, false
}

func (b Bucket) debtAt(now int64) float64 {
	return max(b.debt-RateOf(b.limit).refill(now-b.takenAt), 0)
}

// noteDepth returns b with deepSince set, if its debt has just come to exceed the bucket or one period.
func (b Bucket) noteDepth(now int64) Bucket {
	r, debt := RateOf(b.limit), b.debtAt(now)
	isOverdrawn, exceedsPeriod := debt > float64(r.Empty), debt >= r.refill(b.limit.Per.Microseconds()+1)
	if b.deepSince == 0 && (isOverdrawn || exceedsPeriod) {
		b.deepSince = now
	}
	return b
}

// needsDebtCap reports whether the debt could block a smaller limit for more than one period.
func (b Bucket) needsDebtCap(limit quota.Limit) bool {
	return b.deepSince != 0 && b.limit.Size() > limit.Size()
}

// withDebtCap returns the bucket that replaces b under a smaller limit, and from when: one period after
// deepSince. That bucket was empty at deepSince, and also owes any overdraft of b.
func (b Bucket) withDebtCap(limit quota.Limit) (_ Bucket, from int64) {
	old, own := RateOf(b.limit), RateOf(limit)
	overdraft := max(b.debtAt(b.deepSince)-float64(old.Empty), 0) / float64(old.Cost)
	debt := float64(own.Empty) + math.Ceil(overdraft*float64(own.Cost))
	return Bucket{limit: limit, takenAt: b.deepSince, debt: debt}, b.deepSince + limit.Per.Microseconds()
}

// debtUnder returns the missing tokens as a debt at the rate of a limit.
func (b Bucket) debtUnder(limit quota.Limit, now int64) float64 {
	debt := b.debtAt(now)
	if limit == b.limit {
		return debt
	}
	old, own := float64(RateOf(b.limit).Cost), float64(RateOf(limit).Cost)
	part := math.Mod(debt, old) // Whole tokens are converted apart from the rest, so that they stay exact.
	debt = min((debt-part)/old*own+math.Ceil(part*own/old), quota.MaxEvents)
	if smaller, from := b.withDebtCap(limit); b.needsDebtCap(limit) && now >= from {
		return min(debt, smaller.debtAt(now))
	}
	return debt
}

// until returns how long n tokens have to wait.
func (b Bucket) until(limit quota.Limit, n int, now int64) time.Duration {
	wait := RateOf(b.limit).until(b.debtAt(now), limit.Size()-n)
	if b.needsDebtCap(limit) {
		smaller, from := b.withDebtCap(limit)
		return min(wait, max(Micros(from-now), smaller.until(limit, n, now)))
	}
	return wait
}
