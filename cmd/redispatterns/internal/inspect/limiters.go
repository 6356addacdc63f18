package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
)

// This file finds limiters by their keys, for an operator who does not know their names.

// limitRoot follows the namespace in the default prefix of every limiter.
const limitRoot = "ratelimit:"

// maxLimiters bounds the memory of a search for limiters.
const maxLimiters = 10_000

var errTooManyLimiters = fmt.Errorf("the keys suggest over %d limiters; if one has a prefix of its own, pass it as -prefix", maxLimiters)

// A LimiterName identifies a limiter.
type LimiterName struct {
	Name   string `json:"name"` // empty for a limiter with Options.Prefix, whose keys do not have its name
	Prefix string `json:"prefix"`
}

// A LimiterScope selects the limiters of a namespace, or the one limiter with an Options.Prefix.
type LimiterScope struct{ Namespace, Prefix string }

// Root returns the text with which all keys of the scope begin.
func (s LimiterScope) Root() string { return cmp.Or(s.Prefix, s.Namespace+limitRoot) }

// limiterOf returns the limiter of a key that begins with s.Root.
func (s LimiterScope) limiterOf(key string) LimiterName {
	if s.Prefix != "" {
		return LimiterName{Prefix: s.Prefix}
	}
	name := limiterNameIn(key[len(s.Root()):])
	if name == "" {
		return LimiterName{Prefix: s.Root()}
	}
	return LimiterName{Name: strings.Clone(name), Prefix: limitfmt.DefaultPrefix(s.Namespace, name)}
}

// limiterNameIn returns the limiter's name in the text after "ratelimit:". It returns "" for the keys of a
// limiter whose whole prefix is "ratelimit:", such as "user42", "user42:2026-08-09" and "~block:{…}".
func limiterNameIn(text string) string {
	name, _, hasColon := strings.Cut(text, ":")
	_, isWindow := limitfmt.WindowLabel(text, "", name)
	if !hasColon || isWindow || strings.HasPrefix(name, "~") {
		return ""
	}
	return name
}

// A limitKeyName is what the name of a Redis key tells about its place in a limiter.
type limitKeyName struct {
	companion string // kind of companion, such as "block"; empty for a main key or a fixed window
	window    string // label, if the key is named like a fixed window
}

func parseLimitKeyName(key, prefix string) limitKeyName {
	rest := key[len(prefix):]
	// A companion repeats the prefix, and limitfmt.StoredKey ensures that no caller's key does.
	if kind, main, _ := strings.Cut(rest, ":"); strings.HasPrefix(kind, "~") && strings.Contains(main, prefix) {
		return limitKeyName{companion: kind[len("~"):]}
	}
	for i := 1; i < len(rest); i++ {
		if rest[i] != ':' {
			continue
		}
		if label, ok := limitfmt.WindowLabel(rest, "", rest[:i]); ok {
			return limitKeyName{window: label}
		}
	}
	return limitKeyName{}
}

// A LimiterKeys counts the keys of a limiter. A key with two counts, as after a change of period, counts
// twice: telling them apart would take memory for every key.
type LimiterKeys struct {
	Keys    int64 `json:"keys"`
	Blocked int64 `json:"blocked"`
}

// add counts a Redis key, unless it is a marker or a fixed window that is not the current one.
func (k *LimiterKeys) add(name limitKeyName, now time.Time) {
	start, end, hasBounds := windowBounds(name.window)
	isOtherWindow := hasBounds && (now.Before(start) || !now.Before(end))
	switch {
	case name.companion == limitfmt.BlockKind:
		k.Blocked++
	case name.companion != limitfmt.ReservedKind && !isOtherWindow:
		k.Keys++
	}
}

// A Limiter is a limiter that has keys in Redis.
type Limiter struct {
	LimiterName
	LimiterKeys
}

// A LimiterList is the result of Limiters.
type LimiterList struct {
	Limiters        []Limiter  `json:"limiters"`
	OtherNamespaces PrefixList `json:"other_namespaces,omitempty"` // namespaces whose limiters are not listed
	CutShort        error      `json:"-"`                          // why OtherNamespaces may be incomplete
}

// Limiters returns the limiters of a scope, sorted by name. It judges keys by their names alone.
func (in *Inspector) Limiters(ctx context.Context, scope LimiterScope) (LimiterList, error) {
	list, counts := LimiterList{Limiters: []Limiter{}}, map[LimiterName]*LimiterKeys{}
	namespaces := namespaceSearch{in: in, found: &list.OtherNamespaces}
	pattern := "*" + limitRoot + "*"
	if scope.Prefix != "" {
		pattern = keyscan.Escape(scope.Prefix) + "*"
	}
	err := in.scan(ctx, pattern, func(keys []string) error {
		now := redis.NewTimeCmd(ctx, "time")
		if slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, scope.Root()) }) {
			if err := in.pipeline(ctx, "", now); err != nil {
				return err
			}
		}
		for _, key := range keys {
			if !strings.HasPrefix(key, scope.Root()) {
				if err := namespaces.consider(ctx, key); err != nil {
					return err
				}
				continue
			}
			limiter := scope.limiterOf(key)
			if counts[limiter] == nil {
				if len(counts) == maxLimiters {
					return errTooManyLimiters
				}
				counts[limiter] = new(LimiterKeys)
			}
			counts[limiter].add(parseLimitKeyName(key, limiter.Prefix), now.Val())
		}
		return nil
	})
	for _, name := range slices.SortedFunc(maps.Keys(counts), compareLimiters) {
		list.Limiters = append(list.Limiters, Limiter{name, *counts[name]})
	}
	list.CutShort = namespaces.cutShort
	return list, err
}

func compareLimiters(a, b LimiterName) int { return cmp.Compare(a.Name, b.Name) }

// A namespaceSearch collects the namespaces of limiters that are outside a scope, within the budget of a hint.
type namespaceSearch struct {
	in       *Inspector
	found    *PrefixList
	budget   hintBudget
	cutShort error // set once the budget is used up
}

// consider adds the namespace of a key that contains limitRoot. The value must be a limiter's, because the start
// of a foreign key could be a secret.
func (s *namespaceSearch) consider(ctx context.Context, key string) error {
	namespace, rest, _ := strings.Cut(key, limitRoot)
	name := limiterNameIn(rest)
	if name == "" || !s.found.wouldAdd(namespace) || s.cutShort != nil {
		return nil
	}
	err := s.budget.search(ctx, s.in, func(ctx context.Context, in *Inspector) error {
		page, err := in.limiterKeys(ctx, limitfmt.DefaultPrefix(namespace, name), []string{key})
		if len(page.ours) > 0 {
			s.found.add(namespace)
		}
		return err
	})
	switch {
	case errors.Is(err, ErrCutShort):
		s.cutShort = err
	case !isDenied(err):
		return err
	}
	return nil
}

// A FoundLimit is what one limiter has stored for a key.
type FoundLimit struct {
	LimiterName
	Limit
}

// A LimitSearch is the result of FindLimits.
type LimitSearch struct {
	Limits          []FoundLimit `json:"limits"`
	OtherNamespaces PrefixList   `json:"other_namespaces,omitempty"` // namespaces that may count the key too
	CutShort        error        `json:"-"`                          // why OtherNamespaces may be incomplete
}

// FindLimits returns the counts and blocks that any limiter of a scope has for any of the keys.
// The keys are IP addresses or networks, which every limiter stores under the same name.
func (in *Inspector) FindLimits(ctx context.Context, scope LimiterScope, keys ...string) (LimitSearch, error) {
	search := LimitSearch{Limits: []FoundLimit{}}
	namespaces := namespaceSearch{in: in, found: &search.OtherNamespaces}
	for _, key := range keys {
		if err := in.findLimits(ctx, scope, key, &search, &namespaces); err != nil {
			return search, err
		}
	}
	search.CutShort = namespaces.cutShort
	return search, nil
}

func (in *Inspector) findLimits(ctx context.Context, scope LimiterScope, key string, search *LimitSearch, namespaces *namespaceSearch) error {
	// A key with a colon can pass for a limiter's name, so the limiter without a name reads every match.
	unnamed, err := in.newLimitReader(ctx, scope.Root(), key)
	if err != nil {
		return err
	}
	readers := map[LimiterName]*limitReader{{Prefix: scope.Root()}: unnamed}
	read := func(redisKey string) error {
		if !strings.HasPrefix(redisKey, scope.Root()) {
			return namespaces.consider(ctx, redisKey)
		}
		limiter := scope.limiterOf(redisKey)
		if readers[limiter] == nil {
			if len(readers) > maxLimiters {
				return errTooManyLimiters
			}
			readers[limiter] = unnamed.withPrefix(limiter.Prefix)
		}
		if _, err := unnamed.read(ctx, redisKey); err != nil {
			return err
		}
		_, err := readers[limiter].read(ctx, redisKey)
		return err
	}
	pattern := "*" + limitRoot + "*" + keyscan.Escape(unnamed.stored) + "*"
	err = in.scan(ctx, pattern, func(keys []string) error {
		for _, redisKey := range keys {
			if err := read(redisKey); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, name := range slices.SortedFunc(maps.Keys(readers), compareLimiters) {
		limit, err := readers[name].finish(ctx)
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		search.Limits = append(search.Limits, FoundLimit{name, limit})
	}
	return nil
}
