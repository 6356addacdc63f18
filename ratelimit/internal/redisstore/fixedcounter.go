package redisstore

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// This file counts events in one fixed window.
//
// fixedwindow.lua can handle every request, but a plain INCRBY costs Redis a fifth as much. The danger
// is that INCRBY creates a missing counter without a TTL. Three measures prevent that:
//
//  1. INCRBY goes only to a counter that the script has seen, and that will live for lateMargin or
//     longer. Near the end of a window, and so throughout a short one, that holds only for a busy counter,
//     whose TTL the script extends by lateMargin. Extending all counters would waste memory.
//  2. If INCRBY creates the counter anyway, after a Reset, an eviction or a long stall, its reply is 1,
//     and PEXPIRE follows.
//  3. If either reply is lost, fixedrepair.go sets the TTL as soon as Redis answers.

// fixedwindow.lua has these constants too.
const (
	// slack is how long a counter outlives its window, for processes whose estimate of the time is late.
	slack = time.Second

	// lateMargin is how late an INCRBY may arrive, for example because Redis was paused.
	lateMargin = 10 * time.Second

	// busyEvents is the count at which a counter becomes busy.
	busyEvents = 16
)

// A fixedCounter identifies the counter of a window.
type fixedCounter struct {
	key  string        // the Redis key
	left time.Duration // time until the window ends
}

func (c fixedCounter) isNearEnd() bool { return c.left <= lateMargin }

func (c fixedCounter) ttlMillis() int64 { return (c.left + slack).Milliseconds() }

// A windowCount is the result of a request in one window.
type windowCount struct {
	used     int
	fits     bool
	reserved bool // whether waiters may have gone on to the next window
}

// count counts the events of a request unless they would exceed the limit. It tries INCRBY or GET
// before the script if that command is likely to settle the request.
func (f *fixedWindow) count(ctx context.Context, c fixedCounter, req meter.Request) (windowCount, error) {
	limit := req.Limits[0].Events
	if req.Purpose != meter.Peeking && req.N == 1 && f.recent.has(c) {
		used, err := f.increment(ctx, c, limit)
		// A count this low means that the call failed, or that the counter was deleted and has lost its TTL
		// or the extension.
		isTooLow := used <= 1 || (c.isNearEnd() && used <= busyEvents)
		if isTooLow || used == limit {
			f.recent.remove(c)
		}
		if err != nil || used > 0 {
			return windowCount{used: used, fits: true}, err
		}
	}
	if req.Purpose == meter.Allowing && f.floods.has(c.key) {
		if used, err := f.get(ctx, c.key); err != nil || used > limit-req.N {
			return windowCount{used: used}, err
		}
	}
	return f.countByScript(ctx, c, req)
}

// countByScript runs fixedwindow.lua, and notes whether a plain command will do for the next request.
func (f *fixedWindow) countByScript(ctx context.Context, c fixedCounter, req meter.Request) (windowCount, error) {
	limit := req.Limits[0].Events
	args := append(make([]any, 0, 4), req.N, limit, c.ttlMillis())
	switch {
	case req.Purpose == meter.Peeking:
		args = append(args, "peek")
	case c.left <= req.MaxWait:
		args = append(args, "wait")
	}
	count, err := f.runOnCounter(ctx, fixedWindowScript, effectOf(req, atMostOnce), c, args...)
	if err != nil || req.Purpose == meter.Peeking {
		return count, err
	}
	// The script extends a busy counter when it adds to it, but not when it creates it.
	isExtended := count.fits && count.used >= busyEvents && count.used > req.N
	if count.used < limit && (!c.isNearEnd() || isExtended) {
		f.recent.add(c)
	} else {
		f.recent.remove(c)
	}
	if !count.fits && !count.reserved {
		f.floods.denied(c.key)
	}
	return count, nil
}

// runOnCounter runs a script on a counter, and on its marker if the next window is near enough to be
// reserved.
func (f *fixedWindow) runOnCounter(ctx context.Context, p *program, effect effect, c fixedCounter, args ...any) (windowCount, error) {
	keys := append(make(script.Keys, 0, 2), c.key)
	if c.left <= meter.Horizon+slack {
		keys = append(keys, f.companion(limitfmt.ReservedKind, c.key[len(f.prefix):]))
	}
	r, err := f.run(ctx, p, effect, keys, args...)
	split := err == errSplit
	if split {
		r, err = f.run(ctx, p, effect, keys[:1], args...)
	}
	if err != nil {
		return windowCount{}, err
	}
	count := windowCount{used: int(r.numbers[0]), fits: len(r.numbers) == 1}
	// Without the marker, any window with events may have reserved windows behind it.
	count.reserved = !count.fits && (r.numbers[1] == 1 || (split && count.used > 0))
	return count, nil
}

// increment counts one event with INCRBY and returns the new count. If that exceeds the limit,
// increment takes the event back and returns 0.
func (f *fixedWindow) increment(ctx context.Context, c fixedCounter, limit int) (int, error) {
	call, err := f.call(c.key, atMostOnce)
	if err != nil {
		return 0, err
	}
	used, err := rediscall.RetryIfNotExecuted(ctx, f.client, c.key, func(ctx context.Context) (int, error) {
		cmd := redis.NewIntCmd(ctx, "incrby", c.key, 1)
		if err := f.client.Process(ctx, cmd); err != nil {
			return 0, err
		}
		if cmd.Val() == 1 {
			expire := redis.NewBoolCmd(ctx, "pexpire", c.key, c.ttlMillis(), "nx")
			if err := f.client.Process(ctx, expire); err != nil {
				f.repairLater(c) // The event is counted, so the caller gets no error.
			}
		}
		return int(cmd.Val()), nil
	})
	if err == nil && (used < 1 || used > limit) {
		// DECRBY would create the key again if it has just been deleted.
		_, err = f.run(context.WithoutCancel(ctx), fixedCorrectScript, atMostOnce, script.Keys{c.key}, -1)
		return 0, err
	}
	err = call.done(ctx, err)
	if errors.Is(err, ErrNoReply) {
		f.repairLater(c)
	}
	return used, err
}

// get returns the count of a window. It returns 0 for a value that is no count, which the script then
// rejects.
func (f *fixedWindow) get(ctx context.Context, key string) (int, error) {
	call, err := f.call(key, reads)
	if err != nil {
		return 0, err
	}
	text, err := rediscall.Retry(ctx, f.client, key, func(ctx context.Context) (string, error) {
		cmd := redis.NewStringCmd(ctx, "get", key)
		if err := f.client.Process(ctx, cmd); err != nil && !errors.Is(err, redis.Nil) {
			return "", err
		}
		return cmd.Val(), nil
	})
	used, _ := strconv.Atoi(text)
	return used, call.done(ctx, err)
}
