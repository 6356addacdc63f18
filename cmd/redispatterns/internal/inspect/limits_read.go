package inspect

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/clock"
	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// A limitReader collects the states of one key. A Redis key counts as the key's only if both its name and
// its value are a limiter's.
type limitReader struct {
	Limit
	client         *rediscall.Client
	clock          *clock.Clock
	prefix, stored string
	seen           map[string]bool // Redis keys whose states have been added
}

func (in *Inspector) newLimitReader(ctx context.Context, prefix, key string) (*limitReader, error) {
	switch {
	case prefix == "":
		return nil, errors.New("the prefix is empty: every limiter has one")
	case key == "":
		return nil, errors.New("the key is empty")
	}
	client, err := rediscall.NewClient(in.Client, timeout)
	if err != nil {
		return nil, err
	}
	r := &limitReader{
		Limit: Limit{Key: key, States: []LimitState{}}, client: client, clock: clock.New(client),
		prefix: prefix, stored: limitfmt.StoredKey(prefix, key), seen: map[string]bool{},
	}
	r.Now, err = r.now(ctx)
	return r, err
}

// withPrefix returns an empty reader of the same key in another limiter.
func (r *limitReader) withPrefix(prefix string) *limitReader {
	return &limitReader{
		Limit: Limit{Key: r.Key, Now: r.Now, States: []LimitState{}}, client: r.client, clock: r.clock,
		prefix: prefix, stored: limitfmt.StoredKey(prefix, r.Key), seen: map[string]bool{},
	}
}

func (r *limitReader) now(ctx context.Context) (time.Time, error) {
	now, err := r.clock.Now(ctx, r.mainKey())
	return now.UTC().Truncate(time.Microsecond), err
}

func (r *limitReader) mainKey() string { return r.prefix + r.stored }

func (r *limitReader) blockKey() string { return r.companion(limitfmt.BlockKind) }

func (r *limitReader) companion(kind string) string {
	return rediskey.Companion(r.prefix, kind, r.stored)
}

// pattern matches the fixed windows and siblings of the key, among others.
func (r *limitReader) pattern() string {
	return keyscan.Escape(r.prefix) + "*" + keyscan.Escape(r.stored) + "*"
}

// isLaterWindow reports whether key is a fixed window that begins after r.Now.
func (r *limitReader) isLaterWindow(key string) bool {
	label, isWindow := limitfmt.WindowLabel(key, r.prefix, r.stored)
	start, _, hasBounds := windowBounds(label)
	return isWindow && hasBounds && start.After(r.Now)
}

// send sends idempotent commands for one key, with retries.
func (r *limitReader) send(ctx context.Context, key string, cmds ...redis.Cmder) error {
	_, err := rediscall.Retry(ctx, r.client, key, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, r.client.Pipelined(ctx, cmds...)
	})
	return err
}

// read adds the states of those Redis keys that belong to the key and are new to r, and returns them.
func (r *limitReader) read(ctx context.Context, keys ...string) (ours []string, err error) {
	for _, key := range keys {
		_, isWindow := limitfmt.WindowLabel(key, r.prefix, r.stored)
		isSibling := limitfmt.IsSibling(key, r.prefix, r.stored)
		if r.seen[key] || !(isWindow || isSibling || key == r.mainKey()) {
			continue
		}
		states, expires, err := r.readKey(ctx, key)
		if err != nil {
			return nil, err
		}
		for _, s := range states {
			s.RedisKey, s.Expires, s.Sibling = key, expires, s.Sibling || isSibling
			r.States = append(r.States, s)
		}
		if len(states) > 0 {
			r.seen[key], ours = true, append(ours, key)
		}
	}
	return ours, nil
}

// readKey returns the states in a Redis key, or none if no limiter has written it.
func (r *limitReader) readKey(ctx context.Context, key string) (states []LimitState, expires time.Time, err error) {
	kind, pttl := redis.NewStatusCmd(ctx, "type", key), redis.NewIntCmd(ctx, "pttl", key)
	if err := r.send(ctx, key, kind, pttl); err != nil {
		return nil, expires, err
	}
	now, err := r.now(ctx) // r.Now is stale after a long scan.
	if err != nil {
		return nil, expires, err
	}
	if pttl.Val() >= 0 {
		expires = now.Add(time.Duration(pttl.Val()) * time.Millisecond).Truncate(time.Millisecond)
	}
	label, isWindow := limitfmt.WindowLabel(key, r.prefix, r.stored)
	switch {
	case isWindow && windowHasEnded(label, expires, now): // The counter no longer counts, and expires within seconds.
	case isWindow && mayShareLimitPrefix(r.prefix) && outlivesWindow(label, expires): // It is the application's own counter.
	case kind.Val() == "string":
		value := redis.NewStringCmd(ctx, "getrange", key, 0, limitfmt.MaxState)
		if err := r.send(ctx, key, value); err != nil {
			return nil, expires, err
		}
		if !isWindow {
			states = stringStates(value.Val(), now)
		} else if n, ok := limitfmt.ParseCount(value.Val(), expires); ok {
			states = []LimitState{windowState(label, n)}
		}
	case isWindow: // This is the main key of another caller, whose key ends like a window.
	case kind.Val() == "zset":
		states, err = r.readLog(ctx, key)
	case kind.Val() == "hash":
		states, err = r.readRules(ctx, key, now)
	}
	return states, expires, err
}

func stringStates(value string, now time.Time) []LimitState {
	if c, ok := limitfmt.ParseCounter(value); ok {
		return []LimitState{counterState(c, "", now)}
	}
	if b, ok := limitfmt.ParseBucket(value); ok {
		return []LimitState{bucketState(b, now)}
	}
	return nil
}

func (r *limitReader) readLog(ctx context.Context, key string) ([]LimitState, error) {
	entries := redis.NewIntCmd(ctx, "zcard", key)
	first := redis.NewZSliceCmd(ctx, "zrange", key, 0, 0, "withscores")
	last := redis.NewZSliceCmd(ctx, "zrange", key, -1, -1, "withscores")
	if err := r.send(ctx, key, entries, first, last); err != nil {
		return nil, err
	}
	var times []time.Time
	for _, z := range append(first.Val(), last.Val()...) {
		member, _ := z.Member.(string)
		if at, ok := limitfmt.ParseLogEntry(member, z.Score); ok {
			times = append(times, at)
		}
	}
	if len(times) < 2 {
		return nil, nil
	}
	return []LimitState{logState(entries.Val(), times[0], times[1])}, nil
}

// readRules returns the states in a hash. It stops at the first field that no limiter has written.
func (r *limitReader) readRules(ctx context.Context, key string, now time.Time) ([]LimitState, error) {
	rules, lists := map[string]limitfmt.Rule{}, map[string]string{}
	for cursor, done := uint64(0), false; !done; done = cursor == 0 {
		page := redis.NewScanCmd(ctx, nil, "hscan", key, cursor, "count", keyscan.Count)
		if err := r.send(ctx, key, page); err != nil {
			return nil, err
		}
		var pairs []string
		pairs, cursor = page.Val()
		for i := 0; i+1 < len(pairs); i += 2 {
			field, value := pairs[i], pairs[i+1]
			if rule, ok := limitfmt.ParseRule(field, value); ok {
				rules[field] = rule
			} else if limitfmt.IsReservedList(field, value) {
				lists[field] = value
			} else {
				return nil, nil
			}
		}
	}
	var states []LimitState
	for field, rule := range rules {
		var s LimitState
		if rule.Bucket != nil {
			s = bucketState(*rule.Bucket, now)
		} else {
			s = counterState(*rule.Counter, lists[limitfmt.ReservedField(field)], now)
		}
		s.Rule, s.Sibling, s.field = rule.Name, rule.Sibling, field
		states = append(states, s)
	}
	return states, nil
}
