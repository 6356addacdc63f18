package ratelimit_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestKeysThatLookAlikeShareNoCount(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a", 500)
	keys := []string{
		"a", "a:", ":a", "a:a", "a:2026-08-09T12:00", "a:2026-08-09T12", "a:2026-08-09", "{tag}x", "tagx", "\x00\xff", "\x00", " ",
		long, long + "b", long[:192] + "#" + strings.Repeat("0", 64),
	}
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		prefix := redistest.ID() + ":"
		l := must(t)(build(c, "x", perCentury(1), &ratelimit.Options{Prefix: prefix}))
		for _, key := range keys {
			require.True(t, take(t, l, key, 1).Allowed, "%q", key)
		}
		found := c.Keys(ctx, prefix+"*").Val()
		require.Len(t, found, len(keys))
		for _, key := range found {
			require.LessOrEqual(t, len(key), 350)
		}
	})
}

// Clients choose some keys, such as a wrong API key. This process remembers only the beginning of a
// long one.
func TestLongKeysTakeLittleMemory(t *testing.T) {
	s := redistest.Mini(t)
	l := must(t)(algorithms["token bucket"](client(t, s), "x", perDay(1), &ratelimit.Options{OnFailure: ratelimit.FailLocal, DenyCache: 1000}))
	inUse := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := inUse()
	for _, failure := range []string{"", "OOM no memory"} {
		s.Mini.SetError(failure)
		for i := range 30 {
			key := strings.Repeat("x", 1<<20) + failure + strconv.Itoa(i)
			require.True(t, take(t, l, key, 1).Allowed)
			require.False(t, take(t, l, key, 1).Allowed)
		}
		require.Less(t, inUse()-before, int64(10<<20), failure)
	}
	require.NotZero(t, ratelimit.Remembered(l))
}

func TestNamesSeparateLimiters(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c, key := client(t, s), redistest.ID()
		a, b := must(t)(build(c, "a", perCentury(1), nil)), must(t)(build(c, "b", perCentury(1), nil))
		require.True(t, take(t, a, key, 1).Allowed)
		require.True(t, take(t, b, key, 1).Allowed)
		require.False(t, take(t, a, key, 1).Allowed)
		for _, key := range c.Keys(ctx, "*"+key+"*").Val() {
			require.Regexp(t, `^ratelimit:[ab]:`, key)
		}
		same := must(t)(build(c, "a", perCentury(1), nil))
		require.False(t, take(t, same, key, 1).Allowed, "the same name")
		prefixed := must(t)(build(c, "c", perCentury(1), &ratelimit.Options{Prefix: "ratelimit:a:"}))
		require.False(t, take(t, prefixed, key, 1).Allowed, "only the Prefix counts")
	})
}

// Every key has a TTL, whatever the cost, and none is longer than two windows and some seconds.
func TestEveryKeyHasATTL(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		const per = 200 * time.Millisecond
		l := must(t)(build(c, "x", ratelimit.Limit{Events: 10, Per: per}, nil))
		for _, cost := range []int{1, 5, 7, 10, 1, 10} {
			key := redistest.ID()
			r := take(t, l, key, cost)
			take(t, l, key, 10)
			peek(t, l, key)
			require.NoError(t, r.SetCost(ctx, 1))
			require.NoError(t, r.Refund(ctx))
			for _, key := range c.Keys(ctx, "*").Val() {
				ttl := c.PTTL(ctx, key).Val()
				require.Positive(t, ttl, "%s has no TTL", key)
				require.LessOrEqual(t, ttl, 2*per+10*time.Second)
			}
		}
		time.Sleep(11 * time.Second)
		require.Empty(t, c.Keys(ctx, "*").Val())
	})
}

func TestOneRoundTrip(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", perDay(2), nil))
		take(t, l, "v", 1) // loads the script, and learns the time
		peek(t, l, "u")
		require.NoError(t, l.Reset(ctx, "u"))
		sent := redistest.Count(c)
		for range 4 {
			take(t, l, "u", 1)
		}
		peek(t, l, "u")
		require.NoError(t, l.Reset(ctx, "u"))
		require.Equal(t, 6, sent.Trips(), "%v", sent.Commands())
	})
}

func TestOddPeriods(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		for i, per := range []time.Duration{
			time.Millisecond, 1500 * time.Microsecond, 123 * time.Millisecond, 90 * time.Second, 7 * 24 * time.Hour, 100 * 365 * 24 * time.Hour,
		} {
			l, key := must(t)(build(c, "x", ratelimit.Limit{Events: 1, Per: per}, nil)), string(rune('a'+i))
			for range 2 {
				require.True(t, take(t, l, key, 1).Allowed, per)
				r := take(t, l, key, 1)
				require.False(t, r.Allowed, per)
				require.LessOrEqual(t, r.RetryAfter, 2*per)
				if per > 24*time.Hour {
					break
				}
				time.Sleep(r.RetryAfter)
			}
		}
	})
}

func TestNamespace(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		for _, name := range []string{"a", "b"} {
			require.Equal(t, 1, admit(t, must(t)(build(c, name, perDay(1), &ratelimit.Options{Namespace: "shop:", BlockFor: time.Hour})), 2))
		}
		require.Len(t, s.Mini.Keys(), 4)
		for _, key := range s.Mini.Keys() {
			require.Regexp(t, `^shop:ratelimit:[ab]:`, key)
		}
	})
}

func TestKeyCannotNameACompanion(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", perDay(1), &ratelimit.Options{BlockFor: 100 * time.Hour}))
		admit(t, l, 2)
		const block = "~block:{ratelimit:x:u}"
		require.True(t, s.Mini.Exists("ratelimit:x:"+block))
		require.True(t, take(t, l, block, 1).Allowed)
		require.NoError(t, l.Reset(ctx, block))
		require.Equal(t, 100*time.Hour, peek(t, l, "u").RetryAfter)
	})
}

func TestDenialRestoresALostTTL(t *testing.T) {
	t.Parallel()
	everyKind(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", perDay(3), nil))
		admit(t, l, 5)
		key := s.Mini.Keys()[0]
		ttl := c.PTTL(ctx, key).Val()
		for _, l := range []*ratelimit.Limiter{l, must(t)(build(c, "x", perDay(2), nil))} {
			require.NoError(t, c.Persist(ctx, key).Err())
			require.Zero(t, admit(t, l, 1))
			require.InDelta(t, ttl, c.PTTL(ctx, key).Val(), float64(time.Second))
		}
	})
}

// An operator can do this with redis-cli and docs/keys.md.
func TestOperatorUnblocksOneRule(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		l := must(t)(ratelimit.NewRules(c, "plan", []ratelimit.Rule{
			{Name: "minute", Limit: ratelimit.PerMinute(3)}, {Name: "month", Limit: ratelimit.Monthly(100, nil)},
		}, &ratelimit.Options{BlockFor: time.Hour}))
		require.Equal(t, 3, admit(t, l, 4))
		require.EqualValues(t, 1, c.HDel(ctx, "ratelimit:plan:u", "minute").Val())
		require.EqualValues(t, 1, c.Del(ctx, "ratelimit:plan:~block:{ratelimit:plan:u}").Val())
		r := take(t, l, "u", 1)
		require.True(t, r.Allowed)
		require.Equal(t, 96, r.Rules[1].Remaining)
	})
}
