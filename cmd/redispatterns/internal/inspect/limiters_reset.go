package inspect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
)

// A LimiterReset is the result of ResetLimiter.
type LimiterReset struct {
	Prefix string `json:"prefix"`
	LimiterKeys
	Skipped int64 `json:"skipped"` // Redis keys with the prefix that belong to another limiter, or to none
	Applied bool  `json:"applied"`
}

// ResetLimiter forgets every count and block of the limiter with the given prefix. The error wraps
// ErrNotFound if the limiter has no keys.
//
// Live traffic recreates keys at once, and most states do not record their age, so ResetLimiter cannot wait
// for an empty scan. It relies on the guarantee of SCAN instead: a pass during which no key changed servers
// has met every earlier key. It ends after two such passes, because a denial by a count that the first had
// not reached yet can start a new block.
func (in *Inspector) ResetLimiter(ctx context.Context, prefix string, apply bool) (LimiterReset, error) {
	result := LimiterReset{Prefix: prefix}
	if last, _ := utf8.DecodeLastRuneInString(prefix); prefix == "" || unicode.IsLetter(last) || unicode.IsDigit(last) {
		return result, fmt.Errorf("the prefix %q must end in a colon or another separator, or it could match other limiters", prefix)
	}
	completePasses, found := 0, false
	for range maxPasses {
		pass, err := in.resetPass(ctx, prefix, apply)
		if err != nil && !(apply && errors.Is(err, keyscan.ErrFailover)) {
			return result, err
		}
		if completePasses == 0 { // Later passes find what the application has written meanwhile.
			result.Keys += pass.Keys
			result.Blocked += pass.Blocked
		}
		result.Skipped, found = pass.skipped, found || pass.found
		if pass.complete {
			completePasses++
		}
		if apply && completePasses < 2 && (pass.found || !pass.complete) {
			continue
		}
		if !found {
			return result, fmt.Errorf("counts or blocks with the prefix %q: %w", prefix, ErrNotFound)
		}
		result.Applied = apply
		return result, nil
	}
	return result, fmt.Errorf("keys may be left, because slots moved or servers failed over during %d scans: run the command again", maxPasses)
}

// A limiterPass is the result of one scan of a limiter.
type limiterPass struct {
	LimiterKeys
	skipped  int64
	found    bool // whether the limiter had any Redis key
	complete bool // whether the scan has met every key that existed throughout
}

func (in *Inspector) resetPass(ctx context.Context, prefix string, apply bool) (limiterPass, error) {
	var pass limiterPass
	before, err := in.placement(ctx)
	if err != nil {
		return pass, err
	}
	err = in.scan(ctx, keyscan.Escape(prefix)+"*", func(keys []string) error {
		ours, foreign, now, err := in.limiterKeys(ctx, prefix, keys)
		if err != nil {
			return err
		}
		pass.skipped += foreign
		pass.found = pass.found || len(ours) > 0
		var unlinks []redis.Cmder
		for _, key := range ours {
			pass.add(parseLimitKeyName(key, prefix), now)
			unlinks = append(unlinks, redis.NewIntCmd(ctx, "unlink", key))
		}
		if !apply {
			return nil
		}
		return in.pipeline(ctx, keys[0], unlinks...)
	})
	if err != nil {
		return pass, err
	}
	after, err := in.placement(ctx)
	pass.complete = err == nil && after == before
	return pass, err
}

// limiterKeys returns those keys whose names and values are the limiter's, the number of other keys that still
// exist, and the time of Redis.
func (in *Inspector) limiterKeys(ctx context.Context, prefix string, keys []string) (ours []string, foreign int64, now time.Time, err error) {
	clock := redis.NewTimeCmd(ctx, "time")
	types, ttls, cmds := map[string]*redis.StatusCmd{}, map[string]*redis.IntCmd{}, []redis.Cmder{clock}
	// An application may keep its own data under an Options.Prefix. Its daily counters and its timestamps look
	// like a limiter's values, but a limiter's keys always expire, and its counters do so with their window.
	mayBeShared := !strings.Contains(prefix, limitRoot)
	for _, key := range keys {
		if hasLongerPrefix(key, prefix) {
			foreign++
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
		return nil, 0, now, err
	}
	samples := map[string]redis.Cmder{}
	cmds = nil
	for key, keyType := range types {
		if mayBeShared && livesTooLong(parseLimitKeyName(key, prefix).window, ttls[key].Val(), clock.Val()) {
			foreign++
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
			samples[key] = redis.NewScanCmd(ctx, nil, "hscan", key, 0, "count", 100)
		default:
			foreign++
			continue
		}
		cmds = append(cmds, samples[key])
	}
	if err := in.pipeline(ctx, keys[0], cmds...); err != nil {
		return nil, 0, now, err
	}
	for key, sample := range samples {
		switch isState, exists := judgeSample(parseLimitKeyName(key, prefix), sample); {
		case isState:
			ours = append(ours, key)
		case exists:
			foreign++
		}
	}
	return ours, foreign, clock.Val(), nil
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
