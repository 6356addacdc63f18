package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redispatterns/redispatterns"
)

// A Rule is one of the limits of NewRules.
type Rule struct {
	Name      string // each rule needs its own
	Limit     Limit
	LimitFor  LimitFunc // if not nil, returns the limit for each key
	Algorithm Algorithm // ignored for calendar limits, which are always fixed windows
}

func (r Rule) isBucket(limit Limit) bool { return r.Algorithm == TokenBucket && !limit.isCalendar() }

// An Algorithm is how a Rule counts.
type Algorithm uint8

const (
	SlidingCounter Algorithm = iota // as in NewSlidingCounter
	TokenBucket                     // as in NewTokenBucket
	FixedWindow                     // as in NewFixedWindow
)

// maxRules keeps the script short.
const maxRules = 100

// NewRules returns a Limiter that allows an event only if every rule does. A denied
// event counts in none of them.
func NewRules(client redispatterns.Client, name string, rules []Rule, opts *Options) (*Limiter, error) {
	if err := checkRules(rules, opts); err != nil {
		return nil, fmt.Errorf("ratelimit: new limiter %.64q: %w", name, err)
	}
	rules = slices.Clone(rules)
	return newLimiter(client, name, rules, opts, func(s *store) algorithm {
		return &ruleSet{store: s, rules: rules, encodings: make([]ruleEncoding, len(rules))}
	})
}

func checkRules(rules []Rule, opts *Options) error {
	if len(rules) == 0 || len(rules) > maxRules {
		return fmt.Errorf("there are %d rules, must be 1 to %d", len(rules), maxRules)
	}
	if opts != nil && opts.LimitFor != nil {
		return errors.New("Options.LimitFor is set; use Rule.LimitFor")
	}
	for i, r := range rules {
		switch {
		case r.Name == "":
			return fmt.Errorf("rule %d has no name", i)
		case slices.ContainsFunc(rules[:i], func(other Rule) bool { return strings.EqualFold(other.Name, r.Name) }):
			return fmt.Errorf("two rules are named %q", r.Name)
		case r.Algorithm > FixedWindow:
			return fmt.Errorf("the algorithm of rule %q is %d, must be SlidingCounter, TokenBucket or FixedWindow", r.Name, r.Algorithm)
		}
	}
	return nil
}

// oneRule returns the only rule of a limiter that is not from NewRules. It has no name.
func oneRule(a Algorithm, limit Limit, opts *Options) []Rule {
	rule := Rule{Limit: limit, Algorithm: a}
	if opts != nil {
		rule.LimitFor = opts.LimitFor
	}
	return []Rule{rule}
}

// A ruleSet keeps the states of all rules of a key in one hash.
type ruleSet struct {
	*store
	rules     []Rule
	encodings []ruleEncoding // for each rule
	skew      atomic.Int64   // how many microseconds Redis was ahead when it last refused a calendar window
}

type ruleEncoding struct {
	lastEncoding
	current, next lastWindow // of a calendar
}

const rulesSibling = "rules"

func (s *ruleSet) check(i int, limit Limit) error {
	err := limit.check(false)
	if s.rules[i].isBucket(limit) {
		err = checkBucket(limit)
	}
	if err != nil {
		return fmt.Errorf("rule %q: %w", s.rules[i].Name, err)
	}
	return nil
}

func (s *ruleSet) decide(ctx context.Context, req request) (decision, error) {
	r, err := s.apply(ctx, req.effect(atMostOnce), req.key, req.limits, req.appendArgs)
	if err != nil {
		return decision{}, err
	}
	d, reports, err := r.decision(counting(req.limits))
	if err != nil {
		return decision{}, err
	}
	all := make([]RuleResult, len(req.limits))
	for i, limit := range req.limits {
		switch rule := s.rules[i]; {
		case !limit.counts():
			continue
		case rule.isBucket(limit):
			all[i] = bucketResult(limit, req.n, reports)
		case rule.Algorithm == FixedWindow || limit.isCalendar():
			all[i] = fixedResult(limit, req.n, int(reports[0]), micros(reports[1]), micros(reports[2]), micros(reports[3]))
		default:
			all[i] = slidingResult(limit, req.n, d.record.at, reports)
		}
		if reports = reports[reportSize:]; d.counted {
			all[i].RetryAfter = 0
		}
	}
	combined := combine(s.rules, req.limits, all)
	d.RuleResult, d.rules = combined.RuleResult, combined.rules
	return d, nil
}

// counting returns for how many of the limits events are counted.
func counting(limits []Limit) (n int) {
	for _, limit := range limits {
		if limit.counts() {
			n++
		}
	}
	return n
}

// apply runs rules.lua. Calendar windows are computed here, from a guess of the time. If the guess is
// in the wrong window, the script changes nothing and tells the time.
func (s *ruleSet) apply(ctx context.Context, effect effect, key string, limits []Limit, appendRequest func([]any) []any) (reply, error) {
	now := time.Now().Add(micros(s.skew.Load()))
	for range 3 {
		r, err := s.runLocated(ctx, rulesScript, effect, key, rulesSibling, appendRequest(s.args(limits, now))...)
		if err != nil || r.numbers[0] >= 0 {
			return r, err
		}
		now = time.UnixMicro(-r.numbers[0])
		s.skew.Store(time.Until(now).Microseconds())
	}
	return reply{}, fmt.Errorf("%w: its clock keeps jumping", ErrUnavailable)
}

// args returns the arguments of the rules for which events have to be counted.
func (s *ruleSet) args(limits []Limit, now time.Time) []any {
	args := append(make([]any, 0, 4+6*len(limits)), counting(limits))
	for i, limit := range limits {
		if !limit.counts() {
			continue
		}
		e := &s.encodings[i]
		args = append(args, e.of(limit, s.rules[i].encode).args...)
		if limit.isCalendar() {
			w := e.current.at(limit, now)
			args = append(args, e.next.at(limit, w.stop).stop.Sub(w.stop).Microseconds(), w.start.UnixMicro(), w.stop.UnixMicro())
		}
	}
	return args
}

func (r Rule) encode(limit Limit) *encoding {
	digit := slidingDigit
	switch {
	case limit.isCalendar():
		return &encoding{args: []any{r.Name, calendarTag(limit), limit.Events}}
	case r.Algorithm == TokenBucket:
		return &encoding{args: []any{r.Name, bucketTag(limit, rateOf(limit))}}
	case r.Algorithm == FixedWindow:
		digit = fixedDigit
	}
	return &encoding{args: []any{r.Name, digit + periodTag(limit.Per), limit.Events, limit.Per.Microseconds()}}
}

func (s *ruleSet) correct(ctx context.Context, c correction) error {
	_, err := s.apply(ctx, atMostOnce, c.key, c.limits, c.appendArgs)
	return err
}

func (s *ruleSet) reset(ctx context.Context, key string, _ []Limit) error {
	return s.delete(ctx, key, rulesSibling, "hash")
}

// combine returns the decision of all rules. It adds the results of limits that are Unlimited or 0,
// for which no events are counted.
func combine(rules []Rule, limits []Limit, all []RuleResult) decision {
	d := decision{RuleResult: RuleResult{Limit: math.MaxInt, Remaining: math.MaxInt}}
	for i, limit := range limits {
		r := &all[i]
		if !limit.counts() {
			*r = RuleResult{Limit: limit.size(), Remaining: limit.size()}
			if limit.size() == 0 {
				r.RetryAfter = Never
			}
		}
		r.Name, r.window = rules[i].Name, limit.period()
		d.wait, d.ResetAfter = max(d.wait, r.RetryAfter), max(d.ResetAfter, r.ResetAfter)
		if r.Remaining < d.Remaining || (r.Remaining == d.Remaining && r.more > d.more) {
			d.Limit, d.Remaining, d.more = r.Limit, r.Remaining, r.more
		}
	}
	if rules[0].Name != "" {
		d.rules = all
	}
	return d
}
