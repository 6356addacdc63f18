package ratelimit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/redisstore"
)

// A Rule is one of the limits of NewRules.
type Rule struct {
	Name      string // required, and unique within the limiter
	Limit     Limit
	LimitFor  LimitFunc // optional limit for each key
	Algorithm Algorithm // SlidingCounter by default; calendar limits are always fixed windows
}

// An Algorithm selects how a Rule counts events.
type Algorithm uint8

const (
	SlidingCounter Algorithm = iota // as in NewSlidingCounter
	TokenBucket                     // as in NewTokenBucket
	FixedWindow                     // as in NewFixedWindow
)

// maxRules bounds the time for which one decision occupies Redis.
const maxRules = 100

// NewRules returns a Limiter that allows an event only if every rule does. A denied
// event counts in none of them.
//
// A rule defaults to the sliding counter, which is an estimate: with a limit of one a minute,
// it can allow two events seconds apart. For a cooldown, set Rule.Algorithm to TokenBucket.
func NewRules(client redispatterns.Client, name string, rules []Rule, opts *Options) (*Limiter, error) {
	if err := checkRules(rules, opts); err != nil {
		return nil, fmt.Errorf("ratelimit: new limiter %.64q: %w", name, err)
	}
	return newLimiter(client, name, rules, opts, func(s *redisstore.Store) redisstore.Algorithm {
		return redisstore.NewRules(s, meterRules(rules))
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

// meterRules converts rules to the type that the internal packages use.
func meterRules(rules []Rule) []meter.Rule {
	all := make([]meter.Rule, len(rules))
	for i, r := range rules {
		all[i] = meter.Rule{Name: r.Name, Algorithm: meter.Algorithm(r.Algorithm)}
	}
	return all
}
