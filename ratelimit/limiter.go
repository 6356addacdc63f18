package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/logging"
)

// A Limiter decides whether events are allowed. It is safe for concurrent use.
//
// A limiter needs a name, such as "login", which is part of its Redis keys. Give each
// limiter a name of its own: limiters with the same name share their counts.
type Limiter struct {
	name    string
	opts    Options
	rules   []Rule  // one, except for NewRules
	limits  []Limit // of the rules
	invalid error   // why a view cannot be used

	// Views share the rest.
	store     *store
	algorithm algorithm
	denied    *denyCache        // nil without Options.DenyCache
	local     *local            // nil without FailLocal
	queue     *queue            // for Wait
	httpLog   *logging.Throttle // of every Middleware
}

// An algorithm decides about requests by counts in Redis.
type algorithm interface {
	check(rule int, limit Limit) error // whether a rule can have the limit
	decide(ctx context.Context, req request) (decision, error)
	correct(ctx context.Context, c correction) error
	reset(ctx context.Context, key string, limits []Limit) error
}

func newLimiter(
	client redispatterns.Client, name string, rules []Rule, opts *Options, build func(*store) algorithm,
) (*Limiter, error) {
	l := &Limiter{name: name, rules: rules, queue: &queue{lines: map[lineID]*line{}}, httpLog: new(logging.Throttle)}
	var err error
	if l.opts, err = opts.withDefaults(name); err == nil {
		if l.store, err = newStore(client, name, l.opts); err == nil {
			l.algorithm = build(l.store)
		}
	}
	for i := 0; i < len(rules) && err == nil; i++ {
		l.limits = append(l.limits, rules[i].Limit)
		err = l.algorithm.check(i, rules[i].Limit)
	}
	if err != nil {
		return nil, fmt.Errorf("ratelimit: new limiter %.64q: %w", name, err)
	}
	l.denied = newDenyCache(l.opts.DenyCache)
	if l.opts.OnFailure == FailLocal {
		l.local = newLocal(rules)
	}
	return l, nil
}

// WithLimit returns a view of l that applies the given limit instead of the constructor's and
// LimitFor. A view is cheap enough to make for each call. It shares the counts, the circuit breaker
// and the local fallback of l.
//
// If the limit is invalid, or l is from NewRules, every call of the view returns an error.
func (l *Limiter) WithLimit(limit Limit) *Limiter {
	if l == nil || l.algorithm == nil {
		return l
	}
	view := *l
	if l.rules[0].Name != "" {
		view.invalid = errors.New("WithLimit does not apply to NewRules; use Rule.LimitFor")
		return &view
	}
	view.rules, view.limits = []Rule{{Limit: limit, Algorithm: l.rules[0].Algorithm}}, []Limit{limit}
	if view.invalid = l.algorithm.check(0, limit); view.invalid != nil {
		view.invalid = fmt.Errorf("WithLimit: %w", view.invalid)
	}
	return &view
}

// Allow reports whether one event is allowed now, and counts it if it is. The key says
// who or what is limited: a user, an address, an API key. It can be any string that is
// not empty.
func (l *Limiter) Allow(ctx context.Context, key string) (Result, error) {
	return l.AllowN(ctx, key, 1)
}

// AllowN is like Allow for an event that costs n.
func (l *Limiter) AllowN(ctx context.Context, key string, n int) (Result, error) {
	r, err := l.ask(ctx, key, n, allowing)
	return r, l.wrap("allow", err)
}

// Peek returns what Allow would return, without counting the event.
func (l *Limiter) Peek(ctx context.Context, key string) (Result, error) {
	r, err := l.ask(ctx, key, 1, peeking)
	return r, l.wrap("peek", err)
}

// Reset forgets the events and reservations of a key, and lifts its block. Events that were counted
// under another period or algorithm may remain.
func (l *Limiter) Reset(ctx context.Context, key string) error {
	req, err := l.newRequest(ctx, key, 1, peeking)
	if err == nil {
		l.local.forget(req.key)
		err = l.algorithm.reset(ctx, req.key, req.limits)
		if err == nil && l.opts.BlockFor > 0 { // second, or a denial could start a new block
			err = l.unblock(ctx, req.key)
		}
		l.denied.forget(req.key) // not earlier, or it could learn of an old denial meanwhile
	}
	return l.wrap("reset", err)
}

// ask decides about n events, and lets Options.Observe see the result.
func (l *Limiter) ask(ctx context.Context, key string, n int, purpose purpose) (Result, error) {
	req, err := l.newRequest(ctx, key, n, purpose)
	if err != nil {
		return Result{}, err
	}
	if l.opts.Observe == nil || purpose == peeking {
		return l.decide(ctx, req)
	}
	began := time.Now()
	r, err := l.decide(ctx, req)
	l.observe(ctx, key, began, r, err)
	return r, err
}

func (l *Limiter) observe(ctx context.Context, key string, began time.Time, r Result, err error) {
	if l.opts.Observe == nil {
		return
	}
	if err == nil {
		err = r.cause
	}
	l.opts.Observe(ctx, Event{Name: l.name, Key: key, Result: r, Err: err, Took: time.Since(began)})
}

// newRequest checks the arguments and finds the limits of the key.
func (l *Limiter) newRequest(ctx context.Context, key string, n int, purpose purpose) (request, error) {
	switch {
	case l == nil || l.algorithm == nil:
		return request{}, errors.New("the Limiter does not come from a constructor")
	case key == "":
		return request{}, errors.New("the key is empty")
	case n < 1:
		return request{}, fmt.Errorf("the cost is %d, must be at least 1", n)
	case ctx.Err() != nil:
		return request{}, ctx.Err()
	}
	limits, err := l.limitsOf(ctx, key)
	if err != nil {
		if purpose != peeking {
			l.observe(ctx, key, time.Now(), Result{}, err)
		}
		return request{}, err
	}
	return request{key: l.store.storedKey(key), limits: limits, n: n, purpose: purpose}, nil
}

// limitsOf returns the limit of each rule for a key.
func (l *Limiter) limitsOf(ctx context.Context, key string) ([]Limit, error) {
	if l.invalid != nil {
		return nil, l.invalid
	}
	limits, copied := l.limits, false
	for i, rule := range l.rules {
		if rule.LimitFor == nil {
			continue
		}
		limit, err := rule.LimitFor(ctx, key)
		if err == nil && limit != (Limit{}) {
			err = l.algorithm.check(i, limit)
			if !copied {
				limits, copied = slices.Clone(limits), true
			}
			limits[i] = limit
		}
		if err != nil {
			return nil, fmt.Errorf("LimitFor: %w", err)
		}
	}
	return limits, nil
}

// decide returns the result of a request: by the limits themselves if each is Unlimited or 0, else
// from memory, else from Redis, and if Redis fails by the failure policy.
func (l *Limiter) decide(ctx context.Context, req request) (Result, error) {
	if !slices.ContainsFunc(req.limits, Limit.counts) {
		return l.result(req, combine(l.rules, req.limits, make([]RuleResult, len(req.limits)))), nil
	}
	if r, ok := l.denied.get(req); ok {
		return r, nil
	}
	asked := l.denied.now(req.key)
	d, err := l.decideInRedis(ctx, req)
	if err != nil {
		return l.decideWithoutRedis(ctx, req, err)
	}
	r := l.result(req, d)
	l.denied.put(req, r, asked)
	return r, nil
}

func (l *Limiter) decideInRedis(ctx context.Context, req request) (decision, error) {
	if l.opts.BlockFor > 0 {
		return l.decideOrBlock(ctx, req)
	}
	return l.algorithm.decide(ctx, req.orPeek())
}

// result returns what the caller gets for a decision.
func (l *Limiter) result(req request, d decision) Result {
	if req.isTooLarge() {
		d.wait = Never
		for i := range d.rules {
			if req.n > req.limits[i].size() {
				d.rules[i].RetryAfter = Never
			}
		}
	}
	r := Result{
		Allowed: d.counted || d.wait == 0, Limit: d.Limit, Remaining: d.Remaining, ResetAfter: d.ResetAfter,
		Source: FromRedis, Rules: d.rules, more: d.more, window: req.limits[0].period(), wait: d.wait,
	}
	switch {
	case !r.Allowed:
		r.RetryAfter = d.wait
	case d.counted:
		r.event = &event{limiter: l, key: req.key, limits: req.limits, record: d.record, cost: req.n}
	}
	return r
}
