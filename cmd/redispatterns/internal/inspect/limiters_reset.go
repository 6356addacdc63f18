package inspect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// A LimiterReset is the result of ResetLimiter.
type LimiterReset struct {
	Prefix string `json:"prefix"`
	LimiterKeys
	Skipped int64 `json:"skipped"` // Redis keys with the prefix that belong to another limiter, or to none
	Applied bool  `json:"applied"`

	Spared PrefixList `json:"spared,omitempty"` // rules whose counts the reset of another rule has left

	// MayBeShared tells that the application may have keys under the prefix that pass for the limiter's.
	MayBeShared bool `json:"-"`

	// Only a dry run sets these fields.
	Rules  PrefixList `json:"rules,omitempty"`  // rules whose counts would be erased
	Sample []string   `json:"sample,omitempty"` // if MayBeShared, some of the Redis keys, different in shape
}

// ResetLimiter forgets every count and block of the limiter with the given prefix. If rule is not empty, it
// does what ResetLimit does for each key that has a count of that rule. The error wraps ErrNotFound if there
// is nothing to forget.
//
// Live traffic recreates keys at once, and most states do not record their age, so ResetLimiter cannot wait
// for an empty scan. It relies on the guarantee of SCAN instead: a pass during which no key changed servers
// has met every earlier key. It ends after two such passes, because a denial by a count that the first had
// not reached yet can start a new block. One is enough for a rule, whose blocks go together with its counts.
func (in *Inspector) ResetLimiter(ctx context.Context, prefix, rule string, apply bool) (LimiterReset, error) {
	result := LimiterReset{Prefix: prefix, MayBeShared: mayShareLimitPrefix(prefix)}
	if last, _ := utf8.DecodeLastRuneInString(prefix); prefix == "" || unicode.IsLetter(last) || unicode.IsDigit(last) {
		return result, fmt.Errorf("the prefix %q must end in a colon or another separator, or it could match other limiters", prefix)
	}
	completePasses, neededPasses, found := 0, 2, false
	if rule != "" {
		neededPasses = 1
	}
	for range maxPasses {
		pass := limiterPass{in: in, prefix: prefix, rule: rule, apply: apply}
		if err := pass.run(ctx); err != nil && !(apply && errors.Is(err, keyscan.ErrFailover)) {
			return result, err
		}
		if completePasses == 0 { // Later passes find what the application has written meanwhile.
			result.Keys += pass.Keys
			result.Blocked += pass.Blocked
		}
		result.Skipped, result.Spared, found = pass.skipped, pass.spared, found || pass.found
		if pass.complete {
			completePasses++
		}
		switch {
		case apply && completePasses < neededPasses && (pass.found || !pass.complete):
			continue
		case !found && rule != "" && len(pass.spared) == 0:
			return result, fmt.Errorf("counts of the rule %q with the prefix %q: %w; no rule has counts there, and -rule is only for a limiter from NewRules",
				rule, prefix, ErrNotFound)
		case !found && rule != "":
			return result, fmt.Errorf("counts of the rule %q with the prefix %q: %w; the limiter has counts of the rules %q",
				rule, prefix, ErrNotFound, pass.spared)
		case !found:
			return result, fmt.Errorf("counts or blocks with the prefix %q: %w", prefix, ErrNotFound)
		case !apply:
			result.Rules, result.Sample = pass.erased, pass.sample.keys()
		}
		result.Applied = apply
		return result, nil
	}
	return result, fmt.Errorf("keys may be left, because slots moved or servers failed over during %d scans: run the command again", maxPasses)
}

// A limiterPass is one scan of a limiter.
type limiterPass struct {
	in           *Inspector
	prefix, rule string
	apply        bool

	LimiterKeys
	skipped        int64
	erased, spared PrefixList // names of rules
	sample         keySample
	found          bool // whether there was anything to forget
	complete       bool // whether the scan has met every key that existed throughout
}

func (p *limiterPass) run(ctx context.Context) error {
	before, err := p.in.placement(ctx)
	if err != nil {
		return err
	}
	err = p.in.scan(ctx, keyscan.Escape(p.prefix)+"*", func(keys []string) error {
		page, err := p.in.limiterKeys(ctx, p.prefix, keys)
		if err != nil {
			return err
		}
		p.skipped += page.foreign
		if p.rule != "" {
			return p.resetRule(ctx, page)
		}
		return p.resetKeys(ctx, page)
	})
	if err != nil {
		return err
	}
	after, err := p.in.placement(ctx)
	p.complete = err == nil && after == before
	return err
}

func (p *limiterPass) resetKeys(ctx context.Context, page limiterPage) error {
	var unlinks []redis.Cmder
	for _, key := range page.ours {
		p.found = true
		p.add(parseLimitKeyName(key, p.prefix), page.now)
		for _, rule := range page.rules[key] {
			p.erased.add(rule)
		}
		if p.apply {
			unlinks = append(unlinks, redis.NewIntCmd(ctx, "unlink", key))
		} else if mayShareLimitPrefix(p.prefix) {
			p.sample.add(key)
		}
	}
	return p.in.pipeline(ctx, page.firstKey, unlinks...)
}

// resetRule deletes the fields of p.rule, and then the block of each key that had one.
func (p *limiterPass) resetRule(ctx context.Context, page limiterPage) error {
	var cmds []redis.Cmder
	var blocks []*redis.IntCmd
	for key, rules := range page.rules {
		var fields []any
		for field, rule := range rules {
			if rule == p.rule {
				fields = append(fields, field, limitfmt.ReservedField(field))
			} else {
				p.spared.add(rule)
			}
		}
		if len(fields) == 0 {
			continue
		}
		p.found = true
		p.Keys++
		p.erased.add(p.rule)
		block := redis.NewIntCmd(ctx, "exists", blockKeyOf(key, p.prefix))
		if p.apply {
			cmds = append(cmds, redis.NewIntCmd(ctx, append([]any{"hdel", key}, fields...)...))
			block = redis.NewIntCmd(ctx, "unlink", blockKeyOf(key, p.prefix))
		}
		cmds, blocks = append(cmds, block), append(blocks, block)
	}
	err := p.in.pipeline(ctx, page.firstKey, cmds...)
	for _, block := range blocks {
		p.Blocked += block.Val()
	}
	return err
}

// blockKeyOf returns the key of the block that belongs to a hash of rules, which is a main key or its sibling.
func blockKeyOf(hash, prefix string) string {
	rest := hash[len(prefix):]
	if kind := parseLimitKeyName(hash, prefix).companion; kind != "" {
		return prefix + "~" + limitfmt.BlockKind + strings.TrimPrefix(rest, "~"+kind)
	}
	return rediskey.Companion(prefix, limitfmt.BlockKind, rest)
}
