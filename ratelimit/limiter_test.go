package ratelimit_test

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestAllowUpToTheLimit(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(3), nil)), redistest.ID()
		for i := range 3 {
			r := take(t, l, key, 1)
			require.True(t, r.Allowed)
			require.Equal(t, 3, r.Limit)
			require.Equal(t, 2-i, r.Remaining)
			require.Positive(t, r.ResetAfter)
			require.Equal(t, ratelimit.FromRedis, r.Source)
		}
		for range 3 {
			r := take(t, l, key, 1)
			require.False(t, r.Allowed)
			require.Zero(t, r.Remaining)
			require.Positive(t, r.RetryAfter)
		}
		require.True(t, take(t, l, redistest.ID(), 1).Allowed, "another key")
	})
}

// A cost that does not fit is not counted, and a smaller one still fits.
func TestDeniedIsNotCounted(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(10), nil)), redistest.ID()
		require.True(t, take(t, l, key, 8).Allowed)
		for range 3 {
			r := take(t, l, key, 5)
			require.False(t, r.Allowed)
			require.Equal(t, 2, r.Remaining, "what is left, though it is not enough")
		}
		require.True(t, take(t, l, key, 2).Allowed)
		require.False(t, take(t, l, key, 1).Allowed)
	})
}

// Three processes have a limiter each.
func TestManyGoroutinesTakeExactlyTheLimit(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		const limit = 50
		key := redistest.ID()
		var limiters [3]*ratelimit.Limiter
		for i := range limiters {
			limiters[i] = must(t)(build(client(t, s), "x", perCentury(limit), nil))
		}
		var passed atomic.Int64
		var wg sync.WaitGroup
		for i := range 200 {
			wg.Go(func() {
				r, err := limiters[i%3].Allow(ctx, key)
				if err != nil {
					t.Error(err)
				}
				if r.Allowed {
					passed.Add(1)
				}
			})
		}
		wg.Wait()
		require.EqualValues(t, limit, passed.Load())
		require.Zero(t, peek(t, limiters[0], key).Remaining)
	})
}

func TestPeekChangesNothing(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		prefix := redistest.ID() + ":"
		l := must(t)(build(c, "x", perCentury(2), &ratelimit.Options{Prefix: prefix}))
		for range 3 {
			r := peek(t, l, "x")
			require.True(t, r.Allowed)
			require.Equal(t, 2, r.Remaining)
			require.Zero(t, r.ResetAfter, "the full limit is there")
		}
		require.Empty(t, c.Keys(ctx, prefix+"*").Val())
		take(t, l, "x", 1)
		key := c.Keys(ctx, prefix+"*").Val()
		require.Len(t, key, 1)
		before, ttl := c.Dump(ctx, key[0]).Val(), c.PExpireTime(ctx, key[0]).Val()
		r := peek(t, l, "x")
		require.True(t, r.Allowed)
		require.Equal(t, 1, r.Remaining)
		require.Positive(t, r.ResetAfter)
		if s.IsReal() {
			require.Equal(t, before, c.Dump(ctx, key[0]).Val())
			require.Equal(t, ttl, c.PExpireTime(ctx, key[0]).Val())
		}
		take(t, l, "x", 1)
		r = peek(t, l, "x")
		require.False(t, r.Allowed)
		require.Positive(t, r.RetryAfter)
	})
}

func TestReset(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l, key := must(t)(build(c, "x", perCentury(2), nil)), redistest.ID()
		require.NoError(t, l.Reset(ctx, key), "without any events")
		take(t, l, key, 2)
		require.False(t, take(t, l, key, 1).Allowed)
		require.NoError(t, l.Reset(ctx, key))
		require.Empty(t, c.Keys(ctx, "*"+key+"*").Val())
		require.Equal(t, 1, take(t, l, key, 1).Remaining)
	})
}

// A key from FormValue is a slice of the request body, and would keep all of it alive.
func TestLimiterKeepsOnlyACopyOfTheKey(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(t *testing.T, s *redistest.Server, l *ratelimit.Limiter, key string){
		"deny cache and known blocks": func(t *testing.T, _ *redistest.Server, l *ratelimit.Limiter, key string) {
			require.False(t, take(t, l, key, 2).Allowed)
			require.Equal(t, 1, ratelimit.Remembered(l))
		},
		"local counts": func(t *testing.T, s *redistest.Server, l *ratelimit.Limiter, key string) {
			s.Mini.SetError("OOM no memory")
			require.Equal(t, ratelimit.FromFailurePolicy, take(t, l, key, 1).Source)
		},
		"line of waiters": func(t *testing.T, _ *redistest.Server, l *ratelimit.Limiter, key string) {
			take(t, l, key, 1)
			require.NoError(t, second(l.Wait(ctx, key)))
			require.Equal(t, 1, ratelimit.Lines(l))
		},
	} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			l := must(t)(ratelimit.NewTokenBucket(client(t, s), "x", ratelimit.PerMinute(1), &ratelimit.Options{
				DenyCache: 10, BlockFor: time.Hour, OnFailure: ratelimit.FailLocal,
			}))
			body := func() weak.Pointer[byte] {
				body := "alice&text=" + strings.Repeat("x", 10_000)
				use(t, s, l, body[:5])
				return weak.Make(unsafe.StringData(body))
			}()
			runtime.GC()
			runtime.GC()
			require.Nil(t, body.Value(), name)
			runtime.KeepAlive(l)
		})
	}
}

func TestBadArguments(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Mini(t))
	sent := redistest.Count(c)
	for name, build := range algorithms {
		l := must(t)(build(c, "x", ratelimit.PerMinute(5), nil))
		for op, call := range everyCall(l, "") {
			require.ErrorContains(t, call(ctx), "the key is empty", op)
		}
		for _, n := range []int{0, -1} {
			_, err := l.AllowN(ctx, "u", n)
			require.ErrorContains(t, err, "must be at least 1")
			_, err = l.WaitN(ctx, "u", n)
			require.ErrorContains(t, err, "must be at least 1")
		}
		for want, limit := range map[string]ratelimit.Limit{
			"the limit is unset": {}, "Limit.Per is 0s, must be": {Events: 1},
			"Limit.Per is -1s": {Events: 1, Per: -time.Second}, "Limit.Per is 1µs": {Events: 1, Per: time.Microsecond},
			"Limit.Per is 2562047h47m16.854775807s": {Events: 1, Per: 1<<63 - 1}, "Limit.Events is -1": ratelimit.PerMinute(-1),
			"Limit.Events is 9007199254740992": ratelimit.PerHour(1 << 53), "Limit.Burst is -1": {Events: 1, Per: time.Second, Burst: -1},
		} {
			_, err := build(c, "x", limit, nil)
			require.ErrorContains(t, err, want, name)
		}
		for want, opts := range map[string]*ratelimit.Options{
			"Options.Timeout is -1s": {Timeout: -time.Second}, "Options.DenyCache is -1": {DenyCache: -1}, "Options.OnFailure is 4": {OnFailure: 4},
			"Options.BlockFor is -1s": {BlockFor: -time.Second}, "Options.BlockFor is 15ns": {BlockFor: 15}, "Options.MaxWait is -1s": {MaxWait: -time.Second},
			"Options.Namespace and Options.Prefix": {Namespace: "a:", Prefix: "b:"},
		} {
			_, err := build(c, "x", ratelimit.PerSecond(1), opts)
			require.ErrorContains(t, err, want)
		}
		_, err := build(nil, "x", ratelimit.PerSecond(1), nil)
		require.EqualError(t, err, `ratelimit: new limiter "x": the client is nil`)
		_, err = build(c, "", ratelimit.PerSecond(1), nil)
		require.ErrorContains(t, err, "the name is empty")
		_, err = build(c, "a:b", ratelimit.PerSecond(1), nil)
		require.ErrorContains(t, err, `the name "a:b" has a colon`)
		ended, cancel := context.WithCancel(ctx)
		cancel()
		for op, call := range everyCall(l, "u") {
			require.ErrorIs(t, call(ended), context.Canceled, op)
		}
	}
	require.Zero(t, sent.Trips())
	for _, l := range []*ratelimit.Limiter{nil, {}} {
		for op, call := range everyCall(l, "u") {
			require.ErrorContains(t, call(ctx), "constructor", op)
		}
	}
}

func TestWithLimit(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		if strings.Contains(t.Name(), "rule") {
			require.ErrorContains(t, second(l.WithLimit(perDay(5)).Allow(ctx, "u")), "use Rule.LimitFor")
			return
		}
		p.set(perDay(8))
		require.Equal(t, 3, admit(t, l.WithLimit(perDay(3)), 4))
		require.Equal(t, 5, peek(t, l, "u").Remaining)
		require.Equal(t, 20, admit(t, l.WithLimit(ratelimit.Unlimited), 20))
		for op, call := range everyCall(l.WithLimit(perDay(-1)), "u") {
			require.ErrorContains(t, call(ctx), "WithLimit: Limit.Events is -1", op)
		}
	})
}
