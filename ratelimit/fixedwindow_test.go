package ratelimit_test

import (
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestCalendarLimits(t *testing.T) {
	t.Parallel()
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	require.NoError(t, err)
	calendars := func(build constructor) func(*testing.T, *redistest.Server) {
		return func(t *testing.T, s *redistest.Server) {
			l := must(t)(build(client(t, s), "x", ratelimit.Monthly(3, tokyo), nil))
			for range 14 {
				require.True(t, take(t, l, "u", 2).Allowed)
				r := take(t, l, "u", 2)
				require.False(t, r.Allowed)
				require.Equal(t, 1, r.Remaining)
				time.Sleep(r.RetryAfter - time.Millisecond)
				require.False(t, take(t, l, "u", 2).Allowed)
				time.Sleep(time.Millisecond)
				now := time.Now().In(tokyo)
				require.Equal(t, now, time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, tokyo), "the month begins")
			}
		}
	}
	redistest.Virtual(t, calendars(algorithms["fixed window"]))
	redistest.Virtual(t, calendars(algorithms["rules"]))
	redistest.Virtual(t, calendars(algorithms["rule of bucket"]))
	c := client(t, redistest.Mini(t))
	for _, build := range []constructor{ratelimit.NewSlidingWindow, ratelimit.NewSlidingCounter, ratelimit.NewTokenBucket} {
		_, err := build(c, "x", ratelimit.Daily(1, nil), nil)
		require.ErrorContains(t, err, "calendar")
	}
}

// A counter that has lost its TTL gets one when the script sees it.
func TestFixedWindowHealsALostTTL(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, key := client(t, s), redistest.ID()
		l := must(t)(algorithms["fixed window"](c, "x", perCentury(3), nil))
		take(t, l, key, 2)
		counter := c.Keys(ctx, "*"+key+"*").Val()[0]
		for _, n := range []int{2, 1} { // denied, and allowed
			require.NoError(t, c.Persist(ctx, counter).Err())
			require.Equal(t, n == 1, take(t, must(t)(algorithms["fixed window"](c, "x", perCentury(3), nil)), key, n).Allowed)
			require.Positive(t, c.PTTL(ctx, counter).Val())
		}
		require.Equal(t, "3", c.Get(ctx, counter).Val())
		require.NoError(t, c.Del(ctx, counter).Err()) // an eviction
		require.True(t, take(t, l, key, 1).Allowed)
		require.Positive(t, c.PTTL(ctx, counter).Val())
	})
}

func TestFixedWindowWithLargeNumbers(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		const most = 1<<53 - 1
		l, key := must(t)(algorithms["fixed window"](client(t, s), "x", perCentury(most), nil)), redistest.ID()
		require.True(t, take(t, l, key, most-5).Allowed)
		for _, n := range []int{6, 7, 8, 9, most - 1, most} {
			r := take(t, l, key, n)
			require.False(t, r.Allowed)
			require.Equal(t, 5, r.Remaining, "after %d", n)
		}
		require.True(t, take(t, l, key, 5).Allowed)
		require.False(t, take(t, l, key, 1).Allowed)
	})
}

// Processes whose clocks are off by an hour, or by a day, use the windows of Redis.
func TestFixedWindowWithWrongProcessClocks(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{time.Hour, -time.Hour, 100 * 24 * time.Hour} {
		s := redistest.Mini(t)
		s.Advance(t, s.Now(t).Truncate(time.Hour).Add(ahead).Sub(s.Now(t))) // an hour begins
		c := client(t, s)
		l := must(t)(algorithms["fixed window"](c, "x", ratelimit.PerHour(3), nil))
		take(t, l, "u", 1)
		require.Equal(t, []string{"ratelimit:x:u:" + s.Now(t).UTC().Format("2006-01-02T15")}, c.Keys(ctx, "*").Val())
	}
}

func TestFixedWindowWritesTheDocumentedKey(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		l := must(t)(algorithms["fixed window"](c, "x", ratelimit.PerMinute(5), &ratelimit.Options{Prefix: "ratelimit:"}))
		take(t, l, "user42", 1)
		take(t, l, "user42", 2)
		key := "ratelimit:user42:" + time.Now().UTC().Format("2006-01-02T15:04")
		require.Equal(t, []string{key}, c.Keys(ctx, "*").Val())
		require.Equal(t, "3", c.Get(ctx, key).Val())
		require.Positive(t, c.PTTL(ctx, key).Val())
		require.LessOrEqual(t, c.PTTL(ctx, key).Val(), time.Minute+time.Second)
	})
}

// Counters that were below their limit are increased by a plain INCRBY, and flooded ones are read by GET.
func TestFixedWindowUsesPlainCommands(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		l, other := must(t)(ratelimit.NewFixedWindow(c, "x", perDay(4), nil)), must(t)(ratelimit.NewFixedWindow(c, "x", perDay(4), nil))
		take(t, l, "v", 1)
		require.NoError(t, take(t, other, "v", 1).Refund(ctx)) // loads the scripts
		sent := redistest.Count(c)
		commands := func(of *ratelimit.Limiter, n int, allowed bool, want ...string) {
			t.Helper()
			sent.Reset()
			require.Equal(t, allowed, take(t, of, "u", n).Allowed)
			require.Equal(t, want, sent.Commands())
		}
		commands(l, 1, true, "evalsha")
		commands(l, 1, true, "incrby")
		commands(other, 2, true, "evalsha")
		commands(l, 1, false, "incrby", "evalsha", "evalsha")
		commands(l, 1, false, "evalsha")
		admit(t, l, 100) // a flood
		commands(l, 1, false, "get")
		require.NoError(t, other.Reset(ctx, "u"))
		commands(l, 1, true, "get", "evalsha")
		time.Sleep(100 * time.Millisecond)
		commands(l, 2, true, "evalsha")
		commands(l, 2, false, "evalsha")
		require.Equal(t, 1, peek(t, l, "u").Remaining)

		l = must(t)(ratelimit.NewFixedWindow(c, "y", ratelimit.PerSecond(4), nil))
		take(t, l, "v", 1)
		commands(l, 1, true, "evalsha")
		commands(l, 1, true, "evalsha") // a late INCRBY would create a counter without a TTL
	})
}

// Events are counted in the window in which they were asked for, also if the command arrives when it
// has ended. Each window allows exactly its limit.
func TestFixedWindowEndsWhileCommandsAreOnTheirWay(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const per, limit, windows = 50 * time.Millisecond, 20, 10
		var mu sync.Mutex
		counts := map[string]int{}
		until := time.Now().Add(windows * per)
		var wg sync.WaitGroup
		for i := range 9 {
			c := newFaulty(t, s.Client(t, obeys))
			l := must(t)(algorithms["fixed window"](c, "x", ratelimit.Limit{Events: limit, Per: per}, nil))
			take(t, l, "v", 1)
			c.set(c.replyTime(time.Duration(1+i) * time.Millisecond))
			wg.Go(func() {
				for time.Now().Before(until) {
					r, err := l.Allow(ctx, "u")
					if err != nil {
						t.Error(err)
					}
					if r.Allowed {
						mu.Lock()
						counts[ratelimit.Counted(r)]++
						mu.Unlock()
					}
				}
			})
		}
		wg.Wait()
		full := 0
		for window, n := range counts {
			require.LessOrEqual(t, n, limit, window)
			if n == limit {
				full++
			}
		}
		require.GreaterOrEqual(t, full, windows-1)
	})
}

// A key is reset at the moment at which an event is counted that exceeds the limit.
func TestFixedWindowResetWhileAnEventIsTakenBack(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, during := client(t, s), func() {}
		c.AddHook(afterReply(func() { during() }))
		a := must(t)(algorithms["fixed window"](c, "x", perCentury(2), nil))
		b := must(t)(algorithms["fixed window"](client(t, s), "x", perCentury(2), nil))
		key := redistest.ID()
		take(t, a, key, 1)
		take(t, b, key, 1)
		during = func() {
			during = func() {}
			require.NoError(t, b.Reset(ctx, key))
		}
		take(t, a, key, 1)
		require.Equal(t, 1, peek(t, b, key).Remaining)
	})
}

func TestFixedWindowSetsTheTTLAfterALostReply(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := newFaulty(t, client(t, s))
		l := must(t)(algorithms["fixed window"](c, "x", perCentury(5), nil))
		key := redistest.ID()
		take(t, l, key, 1)
		require.NoError(t, l.Reset(ctx, key))
		c.lose(1)
		require.Error(t, second(l.Allow(ctx, key)))
		take(t, l, key, 1)
		keys := c.Keys(ctx, "*"+key+"*").Val()
		require.Len(t, keys, 1)
		require.Positive(t, c.PTTL(ctx, keys[0]).Val())
	})
}
