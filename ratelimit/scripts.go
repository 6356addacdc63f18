package ratelimit

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
)

// This file has a function for each script and command. Counting twice would be wrong, so most of
// them are not repeated if no reply comes.

// key returns the Redis key for a key of a request.
func (s *store) key(key, window string) string { return s.prefix + key + window }

var (
	//go:embed fixedwindow.lua
	fixedWindowLua    string
	fixedWindowScript = script.New(fixedWindowLua).NoRetry()

	//go:embed fixedcorrect.lua
	fixedCorrectLua    string
	fixedCorrectScript = script.New(fixedCorrectLua).NoRetry()

	//go:embed slidingwindow.lua
	slidingWindowLua    string
	slidingWindowScript = script.New(slidingWindowLua) // it recognizes a repeated request

	//go:embed slidingcorrect.lua
	slidingCorrectLua    string
	slidingCorrectScript = script.New(slidingCorrectLua)

	//go:embed slidingcounter.lua
	slidingCounterLua    string
	slidingCounterScript = newCountingScript(slidingCounterLua)

	//go:embed tokenbucket.lua
	tokenBucketLua    string
	tokenBucketScript = newCountingScript(tokenBucketLua)

	//go:embed rules.lua
	rulesLua    string
	rulesScript = newCountingScript(rulesLua)

	//go:embed reset.lua
	resetLua    string
	resetScript = script.New(resetLua)
)

// A countingScript may only be repeated if it just looks.
type countingScript struct{ peek, count *script.Script }

func newCountingScript(source string) countingScript {
	s := script.New(source)
	return countingScript{peek: s, count: s.NoRetry()}
}

func (s countingScript) with(patience time.Duration) *script.Script {
	if patience == peek {
		return s.peek
	}
	return s.count
}

// latest is how late a command may arrive, for example because Redis was paused. After the window, an
// INCRBY would create a counter without a TTL, so near the end the script counts.
const latest = 10 * time.Second

// slack is how much longer the counter of a window lives than the window, for processes whose
// estimate of the time is late.
const slack = time.Second

// countInWindow counts n events in a fixed window that ends after left, unless that would exceed
// the limit. It returns the count. What the counter was a moment ago tells which command most
// likely does: INCRBY and GET cost Redis much less than the script.
func (s *store) countInWindow(ctx context.Context, key string, n, limit int, left time.Duration) (used int, counted bool, err error) {
	switch s.recent.get(key) {
	case open:
		if n == 1 && left > latest {
			used, err = s.increment(ctx, key, limit, left)
			if used > 1 {
				s.recent.set(key, used >= limit)
			} else { // the counter may be new and lack a TTL, which the script sets
				s.recent.forget(key)
			}
			if err != nil || used > 0 {
				return used, used > 0, err
			}
		}
	case full:
		used, err = s.getCount(ctx, key)
		if err != nil || used > limit-n {
			return used, false, err
		}
	}
	reply, err := s.int(ctx, fixedWindowScript, key, n, limit, (left + slack).Milliseconds())
	if err != nil {
		return 0, false, err
	}
	if reply < 0 {
		used = int(-1 - reply)
	} else {
		used = int(reply)
	}
	s.recent.set(key, used >= limit)
	return used, reply >= 0, nil
}

// increment counts one event in a window that most likely has room for it. If it has none,
// increment takes the event back and returns 0.
func (s *store) increment(ctx context.Context, key string, limit int, left time.Duration) (int, error) {
	call, err := s.call(key)
	if err != nil {
		return 0, err
	}
	used, err := rediscall.RepeatUnexecuted(ctx, s.client, key, func(ctx context.Context) (int, error) {
		cmd := redis.NewIntCmd(ctx, "incrby", key, 1)
		if err := s.client.Process(ctx, cmd); err != nil {
			return 0, err
		}
		used := int(cmd.Val())
		if used == 1 { // the counter had gone, for example by eviction
			_ = s.client.Process(ctx, redis.NewBoolCmd(ctx, "pexpire", key, (left+slack).Milliseconds()))
		}
		return used, nil
	})
	if err == nil && (used < 1 || used > limit) {
		// DECRBY would create the key again if it has just been deleted.
		_, err = s.int(ctx, fixedCorrectScript, key, -1)
		return 0, err
	}
	return used, call.done(err)
}

// getCount returns the count of a fixed window.
func (s *store) getCount(ctx context.Context, key string) (int, error) {
	call, err := s.call(key)
	if err != nil {
		return 0, err
	}
	text, err := rediscall.Repeat(ctx, s.client, key, func(ctx context.Context) (string, error) {
		cmd := redis.NewStringCmd(ctx, "get", key)
		err := s.client.Process(ctx, cmd)
		return cmd.Val(), err
	})
	if err == redis.Nil {
		return 0, call.done(nil)
	}
	if err = call.done(err); err != nil {
		return 0, err
	}
	used, err := strconv.ParseUint(text, 10, 53)
	if err != nil || len(text) > 1 && text[0] == '0' { // INCRBY does not accept it, either
		return 0, fmt.Errorf("%w: key %q has the value %.64q", errWrongType, key, text)
	}
	return int(used), nil
}

// correctWindow changes the count of a fixed window that has not ended.
func (s *store) correctWindow(ctx context.Context, key string, by int) error {
	s.recent.set(key, false)
	_, err := s.int(ctx, fixedCorrectScript, key, by)
	return err
}

// addToLog adds n entries to a log.
func (s *store) addToLog(ctx context.Context, key string, req request, name int64) (decision, error) {
	limit := req.limits[0]
	r, err := s.ints(ctx, slidingWindowScript, 5, key, req.n, req.patience.Microseconds(), limit.Events, limit.Per.Microseconds(), name)
	if err != nil {
		if !rediscall.IsReply(err) && !rediscall.IsUnsent(err) && !rediscall.IsUnknown(err) && !errors.As(err, new(*downError)) {
			err = fmt.Errorf("outcome unknown: %w", err) // it was repeated, but never had a reply
		}
		return decision{}, err
	}
	d := decision{wait: micros(r[1])}
	d.Limit, d.Remaining, d.more, d.ResetAfter = limit.Events, max(limit.Events-int(r[2]), 0), micros(r[3]), micros(r[4])
	if d.wait <= req.patience {
		d.record = record{key: key, name: name, at: r[0] + r[1]}
	}
	return d, nil
}

// correctLog changes how many entries an event has in a log.
func (s *store) correctLog(ctx context.Context, e *event, cost int) error {
	per := e.limits[0].Per.Microseconds()
	_, err := s.int(ctx, slidingCorrectScript, e.record.key, e.record.name, e.cost, cost, e.record.at, per)
	return err
}

// countSliding counts n events by a sliding counter. If past is not 0, it changes the number of
// events of that time.
func (s *store) countSliding(ctx context.Context, key string, req request, past int64) (decision, error) {
	limit, per := req.limits[0], req.limits[0].Per.Microseconds()
	args := []any{req.n, req.patience.Microseconds(), limit.Events, per}
	if past != 0 {
		args = append(args, past)
	}
	r, err := s.ints(ctx, slidingCounterScript.with(req.patience), 5, key, args...)
	if err != nil {
		return decision{}, err
	}
	c := counter{limit: limit.Events, start: r[2], stop: r[2] + per, used: int(r[3]), last: int(r[4]), slides: true}
	d := decision{wait: micros(r[1]), RuleResult: c.ruleResult(max(req.n, 0), r[0])}
	if d.wait <= req.patience {
		d.record = record{key: key, at: r[0] + r[1]}
	}
	return d, nil
}

// takeTokens takes n tokens from a bucket.
func (s *store) takeTokens(ctx context.Context, key string, req request) (decision, error) {
	limit, n := req.limits[0], req.n
	r := rateOf(limit)
	args := []any{int64(n) * r.cost, r.perMicro, r.empty}
	switch {
	case req.patience == peek:
		args[0] = 0
	case req.patience > 0:
		args = append(args, req.patience.Microseconds())
	}
	debt, err := s.int(ctx, tokenBucketScript.with(req.patience), key, args...)
	if err != nil {
		return decision{}, err
	}
	if debt < 0 {
		debt = -1 - debt
		d := decision{RuleResult: r.ruleResult(limit, n, debt)}
		d.wait = d.RetryAfter
		return d, nil
	}
	wait := r.wait(debt, 0)
	return decision{wait: wait, RuleResult: r.ruleResult(limit, n, debt), record: record{key: key, taken: time.Now().Add(wait)}}, nil
}

// correctTokens changes the number of tokens that an event took from a bucket.
func (s *store) correctTokens(ctx context.Context, e *event, by int) error {
	r := rateOf(e.limits[0])
	age := time.Since(e.record.taken).Microseconds()
	_, err := s.int(ctx, tokenBucketScript.count, e.record.key, r.units(by), r.perMicro, r.empty, 0, age)
	return err
}

// countRules counts n events in all rules. If past is not 0, it changes the number of events of
// that time. It returns the time of Redis in microseconds, how long the events have to wait, and
// three numbers for each rule.
func (s *store) countRules(
	ctx context.Context, key string, n int, patience time.Duration, past int64, rules []any,
) (now int64, wait time.Duration, states []int64, err error) {
	args := append(make([]any, 0, 3+len(rules)), n, patience.Microseconds(), past)
	r, err := s.ints(ctx, rulesScript.with(patience), 2+len(rules)/2, key, append(args, rules...)...)
	if err != nil {
		return 0, 0, nil, err
	}
	return r[0], micros(r[1]), r[2:], nil
}

// delete deletes a key of the given type. It returns an error if the key has another.
func (s *store) delete(ctx context.Context, key, kind string) error {
	_, err := s.int(ctx, resetScript, key, kind)
	return err
}

func (s *store) int(ctx context.Context, run *script.Script, key string, args ...any) (int64, error) {
	call, err := s.call(key)
	if err != nil {
		return 0, err
	}
	reply, err := run.Int(ctx, s.client, script.Keys{key}, args...)
	return reply, call.done(err)
}

func (s *store) ints(ctx context.Context, run *script.Script, n int, key string, args ...any) ([]int64, error) {
	call, err := s.call(key)
	if err != nil {
		return nil, err
	}
	reply, err := run.Ints(ctx, s.client, n, script.Keys{key}, args...)
	return reply, call.done(err)
}
