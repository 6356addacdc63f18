package ratelimit

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Never is the RetryAfter of an event that no waiting helps: it costs more than the limit,
// or the limit is 0.
const Never = time.Duration(math.MaxInt64)

// A Result is the decision about one event. With several rules, Limit and Remaining are
// those of the rule with the least Remaining.
type Result struct {
	Allowed    bool
	Limit      int
	Remaining  int
	RetryAfter time.Duration // until the event would be allowed, or Never; 0 if it was allowed
	ResetAfter time.Duration // until the whole limit is available again
	Source     Source
	Rules      []RuleResult // of NewRules, in their order

	more   time.Duration // as in RuleResult
	window time.Duration
	wait   time.Duration // how long Wait has to wait for an event that was counted
	event  *event        // nil if nothing was counted
	all    []*event      // of AllowAll, instead of event
	cause  error         // why the failure policy decided
}

// A RuleResult is how a key stands with one Rule.
type RuleResult struct {
	Name       string
	Limit      int
	Remaining  int
	RetryAfter time.Duration
	ResetAfter time.Duration

	more   time.Duration // until more than Remaining are allowed
	window time.Duration // in which Limit are allowed
}

// A Source tells where a decision was made.
type Source uint8

const (
	FromRedis         Source = iota + 1
	FromDenyCache            // see Options.DenyCache
	FromFailurePolicy        // see Options.OnFailure
)

// String returns the source in words, such as "redis".
func (s Source) String() string {
	switch s {
	case FromRedis:
		return "redis"
	case FromDenyCache:
		return "deny cache"
	case FromFailurePolicy:
		return "failure policy"
	}
	return fmt.Sprintf("Source(%d)", uint8(s))
}

// An event is one that was counted, in Redis or in this process.
type event struct {
	limiter *Limiter
	key     string
	limits  []Limit
	record  record
	local   bool

	mu   sync.Mutex
	cost int
}

// A record tells where and when an event was counted.
type record struct {
	at   int64  // in microseconds, by the clock that keeps the limits
	key  string // the counter of a fixed window
	name int64  // its first entry in a sliding window

	// The states of the rules before and after a reservation, in Redis or in this process.
	states        []string
	before, after tallies
}

// Refund takes back an event that was counted, for example a login attempt that
// succeeded. It does nothing if the event was denied or has been refunded. It also
// works if ctx is done. A token bucket may give back tokens that it has refilled since.
func (r Result) Refund(ctx context.Context) error { return r.setCost(ctx, "refund", 0) }

// SetCost replaces the cost of an allowed event with its actual cost, for example the
// tokens that a language model has used. If this exceeds the limit, later events wait
// longer. It also works if ctx is done.
func (r Result) SetCost(ctx context.Context, cost int) error {
	return r.setCost(ctx, "set the cost of", cost)
}

func (r Result) setCost(ctx context.Context, operation string, cost int) error {
	if r.event != nil {
		return r.event.setCost(ctx, operation, cost)
	}
	var first error
	for _, e := range r.all {
		if err := e.setCost(ctx, operation, cost); first == nil {
			first = err
		}
	}
	return first
}

func (e *event) setCost(ctx context.Context, operation string, cost int) error {
	if cost < 0 || int64(cost) > maxEvents {
		return e.limiter.wrap(operation, fmt.Errorf("the cost is %d, must be 0 to %d", cost, int64(maxEvents)))
	}
	return e.limiter.wrap(operation, correction{event: e, to: cost}.apply(ctx))
}

// cancel gives back a reservation, as far as that gives no slot out twice.
func (e *event) cancel(ctx context.Context) {
	err := correction{event: e, canceled: true}.apply(ctx)
	e.limiter.store.log.lost(ctx, e.limiter.wrap("cancel a wait of", err))
}

func (c correction) apply(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.to == c.cost {
		return nil
	}
	var err error
	if c.local {
		c.limiter.local.correct(c)
	} else {
		err = c.limiter.algorithm.correct(context.WithoutCancel(ctx), c)
	}
	c.limiter.denied.forget(c.key)
	if err == nil || rediscall.IsUnknown(err) { // it may have been changed, so it must not be changed again
		c.cost = c.to
	}
	return err
}
