package ratelimit

import (
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// This file follows draft-ietf-httpapi-ratelimit-headers-12. Its fields are lists with an item for
// each limit. In RateLimit-Policy, q events are allowed in w seconds. In RateLimit, a events are
// available, and more become available after w seconds:
//
//	RateLimit-Policy: "api/burst";q=20;w=2, "api/day";q=10000;w=86400
//	RateLimit: "api/burst";a=0;w=1, "api/day";a=812;w=43170
//
// Until draft 11 the parameters of RateLimit were called r and t. LegacyHeaders sends those
// first, because some clients parse them by position.

// setHeaders sets the rate-limit headers. If several limiters decide about a request, each adds
// to the fields.
func (l *Limiter) setHeaders(h http.Header, r Result, o *MiddlewareOptions) {
	if !r.Allowed && r.RetryAfter != Never {
		h.Set("Retry-After", decimal(seconds(r.RetryAfter)))
	}
	if r.Source == FromFailurePolicy {
		return // it does not know the shared counts
	}
	var policies, limits []string
	var tightest *RuleResult
	rules := r.policies()
	for i := range rules {
		rule := &rules[i]
		if rule.Limit == math.MaxInt {
			continue
		}
		name := quoted(l.policyName(rule.Name))
		policy := name + ";q=" + decimal(int64(rule.Limit))
		if rule.window >= time.Second {
			policy += ";w=" + decimal(seconds(rule.window))
		}
		limit := name
		if o.LegacyHeaders {
			limit = withQuota(limit, ";r=", ";t=", r, rule)
		}
		policies, limits = append(policies, policy), append(limits, withQuota(limit, ";a=", ";w=", r, rule))
		if tightest == nil || rule.RetryAfter > tightest.RetryAfter ||
			(rule.RetryAfter == tightest.RetryAfter && rule.Remaining < tightest.Remaining) {
			tightest = rule
		}
	}
	if tightest == nil {
		return
	}
	h.Add("RateLimit-Policy", strings.Join(policies, ", "))
	h.Add("RateLimit", strings.Join(limits, ", "))
	if o.LegacyHeaders || o.ResetAsEpoch {
		setXRateLimit(h, r, tightest, o.ResetAsEpoch)
	}
}

// withQuota appends two parameters to an item of RateLimit: what remains of a rule of r, and
// when more is available.
func withQuota(item, remainingParam, timeParam string, r Result, rule *RuleResult) string {
	item += remainingParam + decimal(int64(rule.Remaining))
	// Clients should not come back later than Retry-After because of a rule that did not deny them.
	if rule.more > 0 && (r.Allowed || rule.more <= r.RetryAfter) && r.RetryAfter != Never {
		item += timeParam + decimal(seconds(rule.more))
	}
	return item
}

// setXRateLimit sets the X-RateLimit headers, unless another limiter has set tighter ones.
func setXRateLimit(h http.Header, r Result, rule *RuleResult, asEpoch bool) {
	if other, err := strconv.Atoi(h.Get("X-RateLimit-Remaining")); err == nil && r.Allowed && other <= rule.Remaining {
		return
	}
	reset := seconds(rule.ResetAfter)
	if asEpoch {
		reset = time.Now().Add(rule.ResetAfter).Add(time.Second - 1).Unix() // rounded up
	}
	h.Set("X-RateLimit-Limit", decimal(int64(rule.Limit)))
	h.Set("X-RateLimit-Remaining", decimal(int64(rule.Remaining)))
	h.Set("X-RateLimit-Reset", decimal(reset))
}

// policies returns how the client stands with each rule.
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

// quoted returns s as a String of RFC 9651. Characters that it cannot have are written in percent.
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
