package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/ratelimit"
)

var limiterPrefix = prefixFlag{usage: "the `PREFIX` in the limiter's options; stands in for NAME", replacesName: true}

var limitsShow = command{
	name: "limits show", args: []string{"NAME", "KEY"},
	summary: "explain the counts and the block of a key",
	details: `Explains what the limiter NAME has counted for KEY, and any block. Redis does not
know the limit, except that of a token bucket.`,
	example: "api user42",
	flags:   []string{"namespace"},
	prefix:  limiterPrefix,
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		prefix, key, err := limiterAndKey(r)
		if err != nil {
			return report{}, err
		}
		limit, err := in.Limit(ctx, prefix, key)
		return report{limit, func(p *page) {
			p.table(stateRows(limit))
			if !limit.BlockedUntil.IsZero() {
				p.say("%q is blocked for another %s, until %s.", key, span(limit.BlockedUntil.Sub(limit.Now)), timestamp(limit.BlockedUntil))
			}
		}}, withAddressHint(err, key)
	},
}

var limitsReset = command{
	name: "limits reset", args: []string{"NAME", "KEY"},
	summary: "forget the counts of a key, and lift its block",
	details: `Forgets what the limiter NAME has counted for KEY, and lifts its block. Without
-rule, that includes long quotas such as a monthly one.`,
	example: "plan user42 -rule hour -apply",
	flags:   []string{"namespace", "rule", "apply"},
	prefix:  limiterPrefix,
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		prefix, key, err := limiterAndKey(r)
		if err != nil {
			return report{}, err
		}
		limit, err := in.ResetLimit(ctx, prefix, key, r.rule, r.apply)
		result := struct {
			inspect.Limit
			Applied bool `json:"applied"`
		}{limit, r.apply}
		return report{result, func(p *page) {
			p.table(stateRows(limit))
			what := count(len(limit.States), "count")
			if !limit.BlockedUntil.IsZero() {
				what += " and the block"
			}
			p.outcome(r.apply, "Removed", "remove", "%s of %q", what, key)
		}}, withAddressHint(err, key)
	},
}

// withAddressHint helps an operator who has copied an address from a log.
func withAddressHint(err error, key string) error {
	counted, invalid := ratelimit.ClientIP()(&http.Request{RemoteAddr: key})
	if errors.Is(err, inspect.ErrNotFound) && invalid == nil && counted != key && strings.Contains(key, ":") {
		return fmt.Errorf("%w; ClientIP counts this address as %s", err, counted)
	}
	return err
}

func limiterAndKey(r request) (prefix, key string, err error) {
	if r.given["prefix"] {
		return r.prefix, r.args[0], nil
	}
	prefix, err = inspect.LimitPrefix(r.namespace, r.args[0])
	return prefix, r.args[1], err
}

func stateRows(limit inspect.Limit) [][]string {
	rows := [][]string{{"RULE", "ALGORITHM", "EXPIRES", "STATE"}}
	for _, s := range limit.States {
		algorithm, expires := s.Algorithm, "never"
		if s.Sibling {
			algorithm += " (sibling)"
		}
		if !s.Expires.IsZero() {
			expires = "in " + span(s.Expires.Sub(limit.Now))
		}
		rows = append(rows, []string{s.Rule, algorithm, expires, s.Summary})
	}
	return rows
}
