package ratelimit

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// This file follows draft-ietf-httpapi-ratelimit-headers-12. Its fields are lists with an item for
// each limit. In RateLimit-Policy, q events are allowed in w seconds. In RateLimit, a events are
// available for the next w seconds. Both fields may omit w:
//
//	RateLimit-Policy: "api/burst";q=20;w=2, "api/day";q=10000;w=86400
//	RateLimit: "api/burst";a=0;w=1, "api/day";a=812;w=43170
//
// Until draft 11 the parameters of RateLimit were called r and t. LegacyHeaders sends those
// first, because some clients parse them by position.

// The names are in the canonical form of net/http, which saves converting them for each request.
const (
	policyField = "Ratelimit-Policy"
	limitField  = "Ratelimit"
)

// setHeaders sets the rate-limit headers. Stacked middleware adds its items to those of the outer
// middleware, but each name occurs only once.
func (l *Limiter) setHeaders(h http.Header, r Result, o *MiddlewareOptions) {
	if !r.Allowed && r.RetryAfter != Never {
		h.Set("Retry-After", decimal(seconds(r.RetryAfter)))
	}
	if o.NoHeaders || r.Source == FromFailurePolicy { // in an outage, the shared counts are unknown
		return
	}
	var policies, limits []string
	var tightest *RuleResult
	rules := r.policies()
	for i := range rules {
		rule := &rules[i]
		if rule.Limit == math.MaxInt { // Unlimited
			continue
		}
		name := quoted(l.policyName(rule.Name))
		policy := name + ";q=" + decimal(int64(rule.Limit))
		if rule.window >= time.Second {
			policy += ";w=" + decimal(seconds(rule.window))
		}
		limit, more := name, secondsToMore(r, rule)
		if o.LegacyHeaders {
			limit = withQuota(limit, ";r=", rule.Remaining, ";t=", more)
		}
		if understatesRate(rule, l.rules[i].Algorithm) {
			more = 0
		}
		limit = withQuota(limit, ";a=", rule.Remaining, ";w=", more)
		isMerged := mergeItem(h, name, policy, limit, rule.RetryAfter)
		if !isMerged {
			policies, limits = append(policies, policy), append(limits, limit)
		}
		if tightest == nil || rule.isTighterThan(tightest) {
			tightest = rule
		}
	}
	if tightest == nil {
		return
	}
	if len(limits) > 0 {
		h.Add(policyField, strings.Join(policies, ", "))
		h.Add(limitField, strings.Join(limits, ", "))
	}
	if o.LegacyHeaders || o.ResetAsEpoch {
		setXRateLimit(h, tightest, o)
	}
}

// isTighterThan reports whether r holds a client back more than other does: it denies for longer,
// or has less remaining, or has as much remaining for longer.
func (r *RuleResult) isTighterThan(other *RuleResult) bool {
	return cmp.Or(
		cmp.Compare(r.RetryAfter, other.RetryAfter),
		cmp.Compare(other.Remaining, r.Remaining),
		cmp.Compare(r.more, other.more),
	) > 0
}

// hiddenWaitKey is the context key of the longest time for which a middleware with NoHeaders is used up.
type hiddenWaitKey struct{}

func hiddenWait(ctx context.Context) time.Duration {
	wait, _ := ctx.Value(hiddenWaitKey{}).(time.Duration)
	return wait
}

// withHiddenLimit passes a limit that r has used up on to inner middleware, which cannot read it from
// the headers.
func withHiddenLimit(ctx context.Context, r Result) context.Context {
	if r.Remaining > 0 || r.Source == FromFailurePolicy {
		return ctx
	}
	return context.WithValue(ctx, hiddenWaitKey{}, max(r.more, hiddenWait(ctx)))
}

// extendRetryAfter makes Retry-After cover every limit that the RateLimit field or ctx reports as used up.
// A request that an inner middleware denies may have taken the last event of an outer one.
func extendRetryAfter(ctx context.Context, h http.Header, r Result) {
	if r.RetryAfter == Never {
		return
	}
	wait := seconds(max(r.RetryAfter, hiddenWait(ctx)))
	for _, line := range h[limitField] {
		for _, item := range splitList(line) {
			wait = max(wait, usedUpFor(item))
		}
	}
	h.Set("Retry-After", decimal(wait))
}

// usedUpFor returns for how many seconds an item of RateLimit has nothing available, or 0.
func usedUpFor(item string) int64 {
	params := item[strings.LastIndexByte(item, '"')+1:]
	return param(params, ";a=0;w=")
}

// secondsToMore returns the time until a rule has more events available, or 0 to omit it. A denial
// omits times beyond Retry-After, so that a rule that did not deny the client does not delay it.
func secondsToMore(r Result, rule *RuleResult) int64 {
	if r.RetryAfter == Never || (!r.Allowed && rule.more > r.RetryAfter) {
		return 0
	}
	return seconds(rule.more)
}

// understatesRate reports whether w, rounded up to a second, would hold clients below the rule's rate.
// A bucket of 100 a second with a burst of 10 has 9 tokens left, but allows 109 in the next second.
func understatesRate(rule *RuleResult, algorithm meter.Algorithm) bool {
	if rule.more >= time.Second {
		return false
	}
	refillPerSecond := float64(rule.Limit) / rule.window.Seconds()
	return rule.window < time.Second || (algorithm == meter.TokenBucket && refillPerSecond > float64(rule.Remaining+1))
}

// withQuota appends two parameters to an item of RateLimit: what remains, and for how many seconds,
// unless that is 0.
func withQuota(item, remainingParam string, remaining int, timeParam string, seconds int64) string {
	item += remainingParam + decimal(int64(remaining))
	if seconds > 0 {
		item += timeParam + decimal(seconds)
	}
	return item
}

// mergeItem reports whether an outer middleware has sent an item of the name. If so, it keeps the
// tighter of the two in both fields, because the draft allows each name only once.
func mergeItem(h http.Header, name, policy, limit string, retryAfter time.Duration) bool {
	outer, replaceLimit := findItem(h[limitField], name)
	if outer == "" {
		return false
	}
	deniesForLonger := retryAfter == Never || seconds(retryAfter) > usedUpFor(outer)
	if deniesForLonger || isTighter(limit[len(name):], outer[len(name):]) {
		replaceLimit(limit)
		if outer, replacePolicy := findItem(h[policyField], name); outer != "" {
			replacePolicy(policy)
		}
	}
	return true
}

// isTighter reports whether the item with params has less available than the one with other, or as
// much for longer.
func isTighter(params, other string) bool {
	return cmp.Or(param(other, ";a=")-param(params, ";a="), param(params, ";w=")-param(other, ";w=")) > 0
}

// param returns the number that follows a prefix in the parameters of an item, or 0.
func param(params, prefix string) int64 {
	_, rest, _ := strings.Cut(params, prefix)
	digits, _, _ := strings.Cut(rest, ";")
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}

// findItem returns the item with a quoted name in the lines of a field, or "", and a function that
// replaces it there.
func findItem(lines []string, name string) (item string, replace func(string)) {
	for i, line := range lines {
		items := splitList(line)
		if j := slices.IndexFunc(items, func(item string) bool { return strings.HasPrefix(item, name) }); j >= 0 {
			return items[j], func(item string) {
				items[j] = item
				lines[i] = strings.Join(items, ", ")
			}
		}
	}
	return "", nil
}

// splitList returns the items of a List of RFC 9651. A comma inside a String is not a separator.
func splitList(line string) (items []string) {
	start, inString := 0, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && inString:
			i++
		case c == '"':
			inString = !inString
		case c == ',' && !inString:
			items, start = append(items, strings.TrimSpace(line[start:i])), i+1
		}
	}
	return append(items, strings.TrimSpace(line[start:]))
}

// setXRateLimit sets the X-RateLimit headers, unless an outer middleware has set tighter ones.
func setXRateLimit(h http.Header, rule *RuleResult, o *MiddlewareOptions) {
	if hasTighterXRateLimit(h, rule) {
		return
	}
	reset := seconds(rule.ResetAfter)
	if o.ResetAsEpoch {
		reset = time.Now().Add(rule.ResetAfter).Add(time.Second - 1).Unix() // rounded up
	}
	h.Set("X-RateLimit-Limit", decimal(int64(rule.Limit)))
	h.Set("X-RateLimit-Remaining", decimal(int64(rule.Remaining)))
	h.Set("X-RateLimit-Reset", decimal(reset))
}

// hasTighterXRateLimit reports whether the X-RateLimit headers in h describe a limit that has less
// remaining than rule, or as much for at least as long.
func hasTighterXRateLimit(h http.Header, rule *RuleResult) bool {
	outerRemaining, err := strconv.Atoi(h.Get("X-RateLimit-Remaining"))
	if err != nil || rule.RetryAfter == Never {
		return false
	}
	remaining := rule.Remaining
	if rule.RetryAfter > 0 {
		remaining = 0 // what remains is too little for this request
	}
	if outerRemaining != remaining {
		return outerRemaining < remaining
	}
	outerReset, _ := strconv.ParseInt(h.Get("X-RateLimit-Reset"), 10, 64)
	// The outer middleware may differ in ResetAsEpoch. A number as large as decades is a Unix time.
	if now := time.Now().Unix(); outerReset > now/2 {
		outerReset -= now
	}
	return outerReset >= seconds(rule.ResetAfter)
}

// policies returns the result of each rule, including the single rule of a limiter that is not from NewRules.
func (r Result) policies() []RuleResult {
	if r.Rules != nil {
		return r.Rules
	}
	return []RuleResult{{
		Limit: r.Limit, Remaining: r.Remaining, RetryAfter: r.RetryAfter, ResetAfter: r.ResetAfter, more: r.more, window: r.window,
	}}
}

// policyName returns the name of a limit that clients see.
func (l *Limiter) policyName(rule string) string {
	if rule == "" {
		return l.name
	}
	return l.name + "/" + rule
}

// seconds rounds up, so that clients do not come back too early.
func seconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// decimal returns n as an Integer of RFC 9651, which has at most 15 digits.
func decimal(n int64) string { return strconv.FormatInt(min(n, 999_999_999_999_999), 10) }

// quoted returns s as a String of RFC 9651. Bytes that are not printable ASCII are percent-encoded.
func quoted(s string) string {
	const hex = "0123456789ABCDEF"
	b := []byte{'"'}
	for _, c := range []byte(s) {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ' || c > '~':
			b = append(b, '%', hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}
