package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/ratelimit"
)

var (
	limiterPrefix = prefixFlag{usage: "the `PREFIX` in the limiter's options; stands in for NAME", replacesName: true}
	scopePrefix   = prefixFlag{usage: "look only at the limiter with this `PREFIX` in its options"}
)

var limitsList = command{
	name:    "limits list",
	summary: "list the limiters with their numbers of keys and blocks",
	details: `Lists the limiters that have keys in Redis. KEYS is the number of keys with a
count, and BLOCKED the number that BlockFor has locked out. A key with two
counts, as after a change of period, counts twice.`,
	example: "-namespace shop:",
	flags:   []string{"namespace"},
	prefix:  scopePrefix,
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		scope := inspect.LimiterScope{Namespace: r.namespace, Prefix: r.prefix}
		list, err := in.Limiters(ctx, scope)
		return report{json: list, needsHints: len(list.Limiters) == 0, text: func(p *page) {
			rows := [][]string{{"NAME", "KEYS", "BLOCKED", "PREFIX"}}
			for _, l := range list.Limiters {
				rows = append(rows, []string{l.Name, number(l.Keys), number(l.Blocked), ownPrefix(l.LimiterName)})
			}
			p.table(rows)
			if len(list.Limiters) == 0 {
				p.say("No limiter has keys that begin with %q. If the application sets Options.Namespace, pass it as -namespace.", scope.Root())
				p.say(ownPrefixHint)
			}
			for _, hint := range namespaceHints(list.OtherNamespaces, list.CutShort) {
				p.say("Hint: %s.", hint)
			}
		}}, err
	},
}

// ownPrefix returns the prefix of a limiter that has to be named by -prefix.
func ownPrefix(l inspect.LimiterName) string {
	if l.Name != "" {
		return ""
	}
	return l.Prefix
}

func namespaceHints(namespaces inspect.PrefixList, cutShort error) (hints []string) {
	for _, namespace := range namespaces {
		if namespace == "" {
			hints = append(hints, "other limiters have no namespace, so omit -namespace to see them")
		} else {
			hints = append(hints, fmt.Sprintf("other limiters need -namespace %q", namespace))
		}
	}
	if namespaces.IsFull() {
		hints = append(hints, "there may be more namespaces")
	}
	if cutShort != nil {
		hints = append(hints, "the search for other namespaces "+howSearchEnded(cutShort)+", but redispatterns usage searches all keys for the prefixes in use")
	}
	return hints
}

var limitsShow = command{
	name: "limits show", args: []string{"NAME", "KEY"},
	summary: "explain the counts and the block of a key",
	details: `Explains what the limiter NAME has counted for KEY, and any block. Redis does not
know the limit, except that of a token bucket.

Given only an IP address, it searches all limiters, also for the key under which
ClientIP counts that address. Pass the NAME and KEY that it prints to limits reset.`,
	acceptsAddress: true,
	example:        "api user42",
	flags:          []string{"namespace"},
	prefix:         limiterPrefix,
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		if r.addressOnly {
			return showAddress(ctx, in, r)
		}
		prefix, err := limiterPrefixOf(r)
		if err != nil {
			return report{}, err
		}
		key := r.args[len(r.args)-1]
		limit, err := in.Limit(ctx, prefix, key)
		return report{json: limit, text: func(p *page) { printLimit(p, limit) }}, withKeyHint(err, key)
	},
}

// showAddress searches all limiters for an IP address, and for the key under which ClientIP counts it.
func showAddress(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
	scope, keys := inspect.LimiterScope{Namespace: r.namespace}, []string{r.args[0]}
	if counted, _ := clientIPKey(r.args[0]); counted != r.args[0] {
		keys = append(keys, counted)
	}
	search, err := in.FindLimits(ctx, scope, keys...)
	hints := namespaceHints(search.OtherNamespaces, search.CutShort)
	if err == nil && len(search.Limits) == 0 {
		hints = append(hints, "a limiter with Options.Namespace or Options.Prefix needs -namespace or -prefix")
		err = fmt.Errorf("counts or a block for %q under %q: %w; %s", keys, scope.Root(), inspect.ErrNotFound, strings.Join(hints, "; "))
	}
	return report{json: search, text: func(p *page) {
		for _, found := range search.Limits {
			if found.Name == "" {
				p.say("The limiter with -prefix %q has the key %q:", found.Prefix, found.Key)
			} else {
				p.say("The limiter %q has the key %q:", found.Name, found.Key)
			}
			printLimit(p, found.Limit)
		}
		for _, hint := range hints {
			p.say("Hint: %s.", hint)
		}
	}}, err
}

var limitsReset = command{
	name: "limits reset", args: []string{"NAME", "KEY"},
	summary: "forget the counts and the block of a key, or of all with -all",
	details: `Forgets what the limiter NAME has counted for KEY, and lifts its block. Without
-rule, that includes long quotas such as a monthly one.

With -all instead of KEY, it forgets every key and block of the limiter, long
quotas included. Events that are counted while it runs may be forgotten too.
So are the counts of a limiter whose Options.Prefix extends this limiter's
prefix, as app:login: extends app:, because nothing tells their keys apart.
If the application shares the prefix, read the keys that the dry run names.

With -all and -rule, it forgets that rule's counts for everybody, and lifts the
blocks of the keys that had such a count. The other rules keep their counts.`,
	example: "plan user42 -rule hour -apply",
	flags:   []string{"namespace", "rule", "all", "apply"},
	prefix:  limiterPrefix,
	all:     "reset every key of the limiter; stands in for KEY",
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		prefix, err := limiterPrefixOf(r)
		if err != nil {
			return report{}, err
		}
		if r.all {
			return resetLimiter(ctx, in, r, prefix)
		}
		key := r.args[len(r.args)-1]
		limit, err := in.ResetLimit(ctx, prefix, key, r.rule, r.apply)
		result := struct {
			inspect.Limit
			Applied bool `json:"applied"`
		}{limit, r.apply}
		return report{json: result, text: func(p *page) {
			p.table(stateRows(limit))
			what := count(len(limit.States), "count")
			if !limit.BlockedUntil.IsZero() {
				what += " and the block"
			}
			p.outcome(r.apply, "Removed", "remove", "%s of %q", what, key)
			for _, rule := range limit.Spared {
				p.say("The count of the rule %q remains: omit -rule to reset all rules.", rule)
			}
		}}, withKeyHint(err, key)
	},
}

func resetLimiter(ctx context.Context, in *inspect.Inspector, r request, prefix string) (report, error) {
	reset, err := in.ResetLimiter(ctx, prefix, r.rule, r.apply)
	if errors.Is(err, inspect.ErrNotFound) {
		err = fmt.Errorf("%w; limits list names the limiters that have keys", err)
	} else if err != nil && r.apply && reset.Keys+reset.Blocked > 0 {
		err = fmt.Errorf("the reset is incomplete: %w", err)
	}
	return report{json: reset, text: func(p *page) { printLimiterReset(p, reset, r.rule) }}, err
}

func printLimiterReset(p *page, reset inspect.LimiterReset, rule string) {
	what := count(reset.Keys, "key") + " and " + count(reset.Blocked, "block")
	if rule != "" {
		what = fmt.Sprintf("the rule %q of %s, and %s,", rule, count(reset.Keys, "key"), count(reset.Blocked, "block"))
	}
	p.outcome(reset.Applied, "Reset", "reset", "%s with the prefix %q", what, reset.Prefix)
	if len(reset.Rules) > 1 {
		p.say("That erases the counts of the rules %s: add -rule to reset only one.", ruleNames(reset.Rules))
	}
	if len(reset.Spared) > 0 {
		p.say("The counts of other rules remain: %s.", ruleNames(reset.Spared))
	}
	switch {
	case reset.Skipped == 0:
	case reset.MayBeShared: // The keys that were not skipped can be the application's too.
		p.say("The reset does not cover %s with this prefix: see usage -prefix %q.", count(reset.Skipped, "further key"), reset.Prefix)
	default:
		p.say("Skipped %s with this prefix that another limiter or program has written: see limits list, and usage -prefix %q.",
			count(reset.Skipped, "key"), reset.Prefix)
	}
	if len(reset.Sample) > 0 {
		p.say("The application may share this prefix. Its own keys cannot be told apart from the limiter's if they are named " +
			"and expire alike, and would be deleted too. Check this sample before you add -apply:")
		rows := [][]string{{"KEY"}}
		for _, key := range reset.Sample {
			rows = append(rows, []string{key})
		}
		p.table(rows)
	}
}

func ruleNames(rules inspect.PrefixList) string {
	var names []string
	for _, rule := range rules {
		names = append(names, strconv.Quote(rule))
	}
	if rules.IsFull() {
		names = append(names, "and perhaps more")
	}
	return strings.Join(names, ", ")
}

// clientIPKey returns the key under which ClientIP counts an address, and whether the text is an address.
func clientIPKey(text string) (key string, isAddress bool) {
	key, err := ratelimit.ClientIP()(&http.Request{RemoteAddr: text})
	address, _, _ := strings.Cut(key, "/")
	_, notAddress := netip.ParseAddr(address)
	return key, err == nil && notAddress == nil
}

// withKeyHint adds to a "not found" error where else the key may be counted.
func withKeyHint(err error, key string) error {
	if !errors.Is(err, inspect.ErrNotFound) {
		return err
	}
	if counted, isAddress := clientIPKey(key); isAddress && counted != key {
		err = fmt.Errorf("%w; ClientIP counts this address as %s", err, counted)
	}
	return fmt.Errorf("%w; limits list names the limiters that have keys", err)
}

// limiterPrefixOf returns the prefix of the limiter that a request names.
func limiterPrefixOf(r request) (string, error) {
	if r.given["prefix"] {
		return r.prefix, nil
	}
	return inspect.LimitPrefix(r.namespace, r.args[0])
}

func printLimit(p *page, limit inspect.Limit) {
	p.table(stateRows(limit))
	if !limit.BlockedUntil.IsZero() {
		p.say("%q is blocked for another %s, until %s.", limit.Key, span(limit.BlockedUntil.Sub(limit.Now)), timestamp(limit.BlockedUntil))
	}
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
