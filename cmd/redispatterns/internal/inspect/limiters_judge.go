package inspect

import (
	"context"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
)

// This file tells the keys of a limiter from others with the same prefix.

// A limiterPage is the verdict on some keys.
type limiterPage struct {
	firstKey string
	ours     []string                     // keys whose names and values are the limiter's
	rules    map[string]map[string]string // for each hash among ours, the rule's name by field
	foreign  int64                        // number of other keys that still exist
	now      time.Time                    // Redis's time
}

// limiterKeys judges keys that begin with the prefix. There must be at least one.
func (in *Inspector) limiterKeys(ctx context.Context, prefix string, keys []string) (limiterPage, error) {
	page := limiterPage{firstKey: keys[0], rules: map[string]map[string]string{}}
	clock := redis.NewTimeCmd(ctx, "time")
	types, ttls, cmds := map[string]*redis.StatusCmd{}, map[string]*redis.IntCmd{}, []redis.Cmder{clock}
	// An application may keep its own data under an Options.Prefix. Its daily counters and its timestamps look
	// like a limiter's values, but a limiter's keys always expire, and its counters do so with their window.
	mayBeShared := mayShareLimitPrefix(prefix)
	for _, key := range keys {
		if hasLongerPrefix(key, prefix) {
			page.foreign++
			continue
		}
		types[key] = redis.NewStatusCmd(ctx, "type", key)
		cmds = append(cmds, types[key])
		if mayBeShared {
			ttls[key] = redis.NewIntCmd(ctx, "pttl", key)
			cmds = append(cmds, ttls[key])
		}
	}
	if err := in.pipeline(ctx, keys[0], cmds...); err != nil {
		return page, err
	}
	page.now = clock.Val()
	samples := map[string]redis.Cmder{}
	cmds = nil
	for key, keyType := range types {
		const noTTL = -1 // reply to PTTL
		if mayBeShared && ttls[key].Val() == noTTL {
			page.foreign++
			continue
		}
		switch keyType.Val() {
		case "none":
			continue
		case "string":
			samples[key] = redis.NewStringCmd(ctx, "getrange", key, 0, limitfmt.MaxState)
		case "zset":
			samples[key] = redis.NewZSliceCmd(ctx, "zrange", key, 0, 0, "withscores")
		case "hash":
			samples[key] = hashPage(ctx, key, 0)
		default:
			page.foreign++
			continue
		}
		cmds = append(cmds, samples[key])
	}
	if err := in.pipeline(ctx, keys[0], cmds...); err != nil {
		return page, err
	}
	for key, sample := range samples {
		name := parseLimitKeyName(key, prefix)
		if mayBeShared && name.window != "" && outlivesWindow(name.window, page.now.Add(time.Duration(ttls[key].Val())*time.Millisecond)) {
			name.window = "" // The key can still be another algorithm's, for a caller's key that ends in a date.
		}
		isState, exists := judgeSample(name, sample)
		if isState {
			page.ours = append(page.ours, key)
		} else if exists {
			page.foreign++
		}
		if fields, isHash := sample.(*redis.ScanCmd); isHash && isState {
			rules, err := in.rulesByField(ctx, key, fields)
			if err != nil {
				return page, err
			}
			page.rules[key] = rules
		}
	}
	return page, nil
}

func hashPage(ctx context.Context, key string, cursor uint64) *redis.ScanCmd {
	return redis.NewScanCmd(ctx, nil, "hscan", key, cursor, "count", 100)
}

// rulesByField returns the rule's name for each field of a hash that holds a state. It continues after the given
// page, which is usually the whole hash.
func (in *Inspector) rulesByField(ctx context.Context, key string, page *redis.ScanCmd) (map[string]string, error) {
	rules := map[string]string{}
	for {
		pairs, cursor := page.Val()
		for i := 0; i+1 < len(pairs); i += 2 {
			if rule, ok := limitfmt.ParseRule(pairs[i], pairs[i+1]); ok && !limitfmt.IsReservedList(pairs[i], pairs[i+1]) {
				rules[pairs[i]] = rule.Name
			}
		}
		if cursor == 0 {
			return rules, nil
		}
		page = hashPage(ctx, key, cursor)
		if err := in.pipeline(ctx, key, page); err != nil {
			return nil, err
		}
	}
}

// hasLongerPrefix reports whether the name of a key shows that its owner's prefix only begins with this one.
func hasLongerPrefix(key, prefix string) bool {
	if namespace, rest, ok := strings.Cut(key, limitRoot); ok {
		if name := limiterNameIn(rest); name != "" && len(limitfmt.DefaultPrefix(namespace, name)) > len(prefix) {
			return true
		}
	}
	// A companion of any package repeats its prefix. A fencing token, for one, would pass for a token bucket.
	more, companion, _ := strings.Cut(key[len(prefix):], "~")
	return more != "" && strings.Contains(companion, prefix+more)
}

// judgeSample reports whether the start of a key's value is a limiter's, and whether the key still exists.
func judgeSample(name limitKeyName, sample redis.Cmder) (isState, exists bool) {
	switch sample := sample.(type) {
	case *redis.StringCmd:
		value := sample.Val()
		_, isNumber := limitfmt.ParseCount(value, time.Time{})
		holdsNumber := name.window != "" || name.companion == limitfmt.BlockKind || name.companion == limitfmt.ReservedKind
		_, isCounter := limitfmt.ParseCounter(value)
		_, isBucket := limitfmt.ParseBucket(value)
		return (holdsNumber && isNumber) || isCounter || isBucket, value != ""
	case *redis.ZSliceCmd:
		for _, z := range sample.Val() {
			member, _ := z.Member.(string)
			_, isState = limitfmt.ParseLogEntry(member, z.Score)
		}
		return isState, len(sample.Val()) > 0
	case *redis.ScanCmd:
		pairs, _ := sample.Val()
		for i := 0; i+1 < len(pairs); i += 2 {
			if _, isRule := limitfmt.ParseRule(pairs[i], pairs[i+1]); !isRule && !limitfmt.IsReservedList(pairs[i], pairs[i+1]) {
				return false, true
			}
		}
		return len(pairs) > 0, len(pairs) > 0
	}
	return false, true
}
