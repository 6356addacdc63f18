package ratelimit

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/redispatterns/redispatterns"
)

// NewTokenBucket returns a Limiter that allows limit.Burst events at once, and
// limit.Events per period after that.
func NewTokenBucket(client redispatterns.Client, name string, limit Limit, opts *Options) (*Limiter, error) {
	return newLimiter(client, name, oneRule(TokenBucket, limit, opts), opts, func(s *store) algorithm { return &tokenBucket{store: s} })
}

// A tokenBucket keeps for each key when its bucket will be full.
type tokenBucket struct {
	*store
	last lastEncoding
}

func (*tokenBucket) check(_ int, limit Limit) error { return checkBucket(limit) }

func checkBucket(limit Limit) error {
	if err := limit.check(true); err != nil || !limit.counts() {
		return err
	}
	if r := rateOf(limit); r.cost > maxEvents/int64(limit.size()) {
		return fmt.Errorf("a bucket of %d takes over %v to fill", limit.size(), micros(maxEvents))
	}
	return nil
}

// encodeBucket returns the second to fifth argument of bucketfast.lua.
func encodeBucket(limit Limit) *encoding {
	r := rateOf(limit)
	onePeriod := r.cost * int64(min(limit.Events, limit.size()))
	return &encoding{args: []any{r.perMicro, r.empty, bucketTag(limit, r), onePeriod}, sibling: siblingKind("bucket", limit), rate: r}
}

func (b *tokenBucket) decide(ctx context.Context, req request) (decision, error) {
	e := b.last.of(req.limits[0], encodeBucket)
	args := append(make([]any, 0, 8), int64(req.n)*e.rate.cost)
	switch args = append(args, e.args...); {
	case req.purpose != allowing:
		args = req.appendArgs(args)
	case e.limit.Burst <= e.limit.Events:
		args = args[:len(args)-1]
	}
	r, err := b.runLocated(ctx, tokenBucketScript, req.effect(atMostOnce), req.key, e.sibling, args...)
	if err != nil {
		return decision{}, err
	}
	if len(r.numbers) == 2 { // from bucketfast.lua
		now, debt := r.numbers[0], r.numbers[1]
		if debt >= 0 {
			return decision{counted: true, RuleResult: e.rate.ruleResult(e.limit, req.n, debt), record: record{at: now}}, nil
		}
		denial := e.rate.ruleResult(e.limit, req.n, -1-debt)
		return decision{wait: denial.RetryAfter, RuleResult: denial}, nil
	}
	d, report, err := r.decision(1)
	if err == nil {
		d.RuleResult = bucketResult(e.limit, req.n, report)
	}
	return d, err
}

// bucketResult reads a report of bucket.lua.
func bucketResult(limit Limit, n int, report []int64) RuleResult {
	r := rateOf(limit).ruleResult(limit, n, report[0])
	if report[1] >= 0 {
		r.RetryAfter, r.more, r.ResetAfter = micros(report[1]), micros(report[2]), micros(report[3])
	}
	return r
}

func (b *tokenBucket) correct(ctx context.Context, c correction) error {
	e := b.last.of(c.limits[0], encodeBucket)
	_, err := b.runLocated(ctx, tokenBucketScript, atMostOnce, c.key, e.sibling, c.appendArgs(append([]any{0}, e.args...))...)
	return err
}

func (b *tokenBucket) reset(ctx context.Context, key string, limits []Limit) error {
	return b.delete(ctx, key, siblingKind("bucket", limits[0]), "string")
}

// A rate tells how fast a bucket is filled: a token takes cost units of time, of which a
// microsecond has perMicro. So what is missing in a bucket is a debt of time, and a whole number.
type rate struct{ cost, perMicro, empty int64 } // empty is the debt of an empty bucket

func rateOf(limit Limit) rate {
	per, events := limit.Per.Microseconds(), int64(limit.Events)
	divisor := gcd(per, events)
	r := rate{cost: per / divisor, perMicro: events / divisor}
	// The largest debt is that of an empty bucket for whose tokens callers wait.
	size, perEvent := float64(limit.size()), float64(per)/float64(events)
	longest := perEvent*size + float64(horizon.Microseconds())
	if most := (maxEvents - size) / longest; float64(r.perMicro) > most { // too large to be exact: the nearest slower rate
		r.perMicro = max(int64(most), 1)
		r.cost = int64(math.Ceil(float64(per) / (float64(events) / float64(r.perMicro)))) // exactly as in formulas.lua
	}
	r.empty = r.cost * int64(limit.size())
	return r
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// ruleResult returns how a key stands that owes a debt and wants n more tokens.
func (r rate) ruleResult(limit Limit, n int, debt int64) RuleResult {
	remaining := max(r.empty-debt, 0) / r.cost
	s := RuleResult{
		Limit: limit.size(), Remaining: int(remaining),
		RetryAfter: r.wait(debt, int64(n)), ResetAfter: r.wait(debt, int64(limit.size())),
	}
	if debt > 0 {
		s.more = r.wait(debt, remaining+1)
	}
	return s
}

// wait returns how long n tokens have to wait.
func (r rate) wait(debt, n int64) time.Duration {
	return micros((max(debt+n*r.cost-r.empty, 0) + r.perMicro - 1) / r.perMicro)
}
