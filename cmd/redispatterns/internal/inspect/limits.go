package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
)

// A Limit is what limiters with one prefix have stored for one key.
type Limit struct {
	Key          string       `json:"key"`
	Now          time.Time    `json:"now"` // Redis's time
	BlockedUntil time.Time    `json:"blocked_until,omitzero"`
	States       []LimitState `json:"states"`
	Spared       []string     `json:"spared,omitempty"` // rules whose counts the reset of another rule has left
}

// A LimitState is the count of one algorithm, period and rule, or of one fixed window.
type LimitState struct {
	Algorithm string `json:"algorithm"`         // just "counter" if the state does not record which kind
	Rule      string `json:"rule,omitempty"`    // rule's name, for NewRules
	Sibling   bool   `json:"sibling,omitempty"` // whether another period or algorithm owns the main key or field
	Summary   string `json:"summary"`           // usage in plain words

	// Used is how many events count now. Where the state does not record its period, it is the stored
	// count, some of which may be too old. It is nil for a bucket that does not record its limit.
	Used *int64 `json:"used,omitempty"`

	// Only a bucket records its limit. NextEvent is when one more event fits, apart from a block.
	Limit     string    `json:"limit,omitempty"`
	NextEvent time.Time `json:"next_event,omitzero"`

	Expires  time.Time `json:"expires,omitzero"` // expiry of RedisKey, which rules share; zero without a TTL
	RedisKey string    `json:"redis_key"`

	field string // hash field of RedisKey that holds a rule's state
}

// LimitPrefix returns the prefix of a limiter that has no Options.Prefix. The namespace may be empty.
func LimitPrefix(namespace, name string) (string, error) {
	if name == "" || strings.Contains(name, ":") {
		return "", fmt.Errorf("the limiter's name is %q, must not be empty or have a colon", name)
	}
	return limitfmt.DefaultPrefix(namespace, name), nil
}

// Limit returns the counts and the block of a key. The error wraps ErrNotFound if it has neither. The
// names of fixed windows and siblings depend on the limit, so Limit has to scan for them.
func (in *Inspector) Limit(ctx context.Context, prefix, key string) (Limit, error) {
	r, err := in.newLimitReader(ctx, prefix, key)
	if err != nil {
		return Limit{}, err
	}
	if _, err := r.read(ctx, r.mainKey()); err != nil {
		return Limit{}, err
	}
	err = in.scan(ctx, r.pattern(), func(keys []string) error {
		_, err := r.read(ctx, keys...)
		return err
	})
	if err != nil {
		return Limit{}, err
	}
	return r.finish(ctx)
}

// ResetLimit forgets all counts of a key, or only those of a rule if that is not empty, and lifts the
// key's block. It returns what it has removed. The error wraps ErrNotFound if there is nothing, or no
// count of the rule; then the block stays.
//
// Limiter.Reset cannot do this work, because it needs the algorithm and the limit, and reaches only their
// keys.
func (in *Inspector) ResetLimit(ctx context.Context, prefix, key, rule string, apply bool) (Limit, error) {
	if rule == "" && !apply {
		return in.Limit(ctx, prefix, key)
	}
	r, err := in.newLimitReader(ctx, prefix, key)
	if err != nil {
		return Limit{}, err
	}
	if rule == "" {
		err = in.resetCounts(ctx, r)
	} else {
		err = resetRule(ctx, r, rule, apply)
	}
	if err != nil {
		return Limit{}, err
	}
	// The block goes last, because a denial by a count that is still there would start a new one.
	removed, err := r.finish(ctx)
	if err != nil || !apply || removed.BlockedUntil.IsZero() {
		return removed, err
	}
	return removed, r.send(ctx, r.blockKey(), redis.NewIntCmd(ctx, "unlink", r.blockKey()))
}

// resetCounts deletes each key once. What the application counts afterwards does not cause another
// pass; otherwise the reset of a busy key would never end.
func (in *Inspector) resetCounts(ctx context.Context, r *limitReader) error {
	remove := func(keys []string) (found bool, err error) {
		ours, err := r.read(ctx, keys...)
		if err != nil {
			return false, err
		}
		for _, key := range ours {
			if err := r.send(ctx, key, redis.NewIntCmd(ctx, "unlink", key)); err != nil {
				return false, err
			}
			found = found || !r.isLaterWindow(key)
		}
		return found, nil
	}
	if _, err := remove([]string{r.mainKey()}); err != nil {
		return err
	}
	return in.sweep(ctx, r.pattern(), remove)
}

// resetRule leaves only the states of a rule in r, and deletes them if apply is true. Rules have only two
// possible keys, so it needs no scan.
func resetRule(ctx context.Context, r *limitReader, rule string, apply bool) error {
	if _, err := r.read(ctx, r.mainKey(), r.companion(limitfmt.RulesKind)); err != nil {
		return err
	}
	for _, s := range r.States {
		if s.Rule != rule && s.Rule != "" {
			r.Spared = append(r.Spared, s.Rule)
		}
	}
	slices.Sort(r.Spared)
	r.Spared = slices.Compact(r.Spared)
	r.States = slices.DeleteFunc(r.States, func(s LimitState) bool { return s.Rule != rule })
	if len(r.States) == 0 {
		return fmt.Errorf("counts of the rule %q for the key %q: %w; the key has counts of the rules %q, and a reset without -rule forgets all counts",
			rule, r.Key, ErrNotFound, r.Spared)
	}
	if !apply {
		return nil
	}
	for _, s := range r.States {
		if err := r.send(ctx, s.RedisKey, redis.NewIntCmd(ctx, "hdel", s.RedisKey, s.field, limitfmt.ReservedField(s.field))); err != nil {
			return err
		}
	}
	return nil
}

// finish adds the block to the states that have been read, and orders them.
func (r *limitReader) finish(ctx context.Context) (Limit, error) {
	block := redis.NewStringCmd(ctx, "get", r.blockKey())
	if err := r.send(ctx, r.blockKey(), block); err != nil && !errors.Is(err, redis.Nil) {
		return Limit{}, err
	}
	if end, ok := limitfmt.ParseBlock(block.Val()); ok && end.After(r.Now) {
		r.BlockedUntil = end
	}
	if len(r.States) == 0 && r.BlockedUntil.IsZero() {
		return Limit{}, fmt.Errorf("counts or a block for the key %q with the prefix %q: %w", r.Key, r.prefix, ErrNotFound)
	}
	slices.SortFunc(r.States, func(a, b LimitState) int {
		return cmp.Or(cmp.Compare(a.RedisKey, b.RedisKey), cmp.Compare(a.field, b.field))
	})
	return r.Limit, nil
}

// limitKey reports whether key belongs to a limiter whose prefix begins with this one. Each such key has
// a TTL.
func limitKey(key, prefix string) (ours, needsTTL bool) {
	ours = strings.HasPrefix(key, prefix)
	return ours, ours
}
