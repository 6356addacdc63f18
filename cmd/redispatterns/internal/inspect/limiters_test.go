package inspect_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func (s limitSite) resetAll(apply bool) inspect.LimiterReset {
	s.t.Helper()
	return redistest.Must[inspect.LimiterReset](s.t)(s.ResetLimiter(s.t.Context(), s.prefix, "", apply))
}

func (s limitSite) listed() []inspect.Limiter {
	s.t.Helper()
	return redistest.Must[inspect.LimiterList](s.t)(s.Limiters(s.t.Context(), inspect.LimiterScope{Prefix: s.prefix})).Limiters
}

func TestResetLimiter(t *testing.T) {
	onLimitServers(t, func(t *testing.T, s limitSite) {
		limiters := []*ratelimit.Limiter{s.limiter(limitRules, limitFor(100))}
		for _, build := range limitAlgorithms {
			limiters = append(limiters, s.limiter(build, limitFor(100)))
		}
		keys := []string{"u", "a}b", "{tag}*", "~x:y", "~" + s.prefix, "2001:db8::/64"}
		for _, key := range keys {
			for _, l := range limiters {
				s.take(l, key, 10)
			}
			require.False(t, s.take(limiters[0], key, 1).Allowed)
		}
		foreign := map[string][]any{
			"text": {"set", "17"}, "hash": {"hset", "visits", "3"}, "board": {"zadd", 12, "ann"}, "list": {"rpush", "1"},
			"lock:~fence:{" + s.prefix + "lock:a}": {"set", "1798203224192145"},
		}
		// Only the lack of a TTL tells these from a fixed window and a token bucket.
		lookalikes := map[string][]any{"visits:2026-08-09": {"set", "77"}, "last-run": {"set", "1798203224192145"}}
		maps.Copy(foreign, lookalikes)
		want := inspect.LimiterKeys{Keys: int64(len(keys) * len(limiters)), Blocked: int64(len(keys))}
		require.Equal(t, want, s.listed()[0].LimiterKeys)
		for key, command := range foreign {
			require.NoError(t, s.Client.Do(t.Context(), append([]any{command[0], s.prefix + key}, command[1:]...)...).Err())
			if lookalikes[key] == nil {
				require.NoError(t, s.Client.Expire(t.Context(), s.prefix+key, time.Hour).Err())
			}
		}
		for _, apply := range []bool{false, true} {
			got := s.resetAll(apply)
			got.Rules, got.Sample = nil, nil // TestDryRunUnderASharedPrefix checks these.
			require.Equal(t, inspect.LimiterReset{Prefix: s.prefix, LimiterKeys: want, Skipped: int64(len(foreign)), Applied: apply, MayBeShared: true}, got)
			for _, key := range keys {
				for _, l := range limiters {
					require.Equal(t, apply, s.peek(l, key).Remaining == 10, key)
				}
			}
		}
		for key := range foreign {
			require.EqualValues(t, 1, s.Client.Exists(t.Context(), s.prefix+key).Val(), key)
		}
	})
}

// After each page, known clients come back, new ones appear, and a late denial starts a block.
func TestResetLimiterEndsUnderTraffic(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		l, pages := s.limiter(ratelimit.NewTokenBucket, limitFor(1)), 0
		s.take(l, "busy", 10)
		s.take(l, "late", 10)
		s.take(l, "late", 1)
		block := s.prefix + "~block:{" + s.prefix + "late}"
		end := redistest.Must[string](t)(s.Client.Get(t.Context(), block).Result())
		s.Progress = func(int) {
			pages++
			s.take(l, "busy", 1)
			s.take(l, fmt.Sprint("new", pages), 1)
			if pages == 1 {
				require.NoError(t, s.Client.Set(t.Context(), block, end, time.Hour).Err())
			}
		}
		require.Equal(t, inspect.LimiterKeys{Keys: 2, Blocked: 1}, s.resetAll(true).LimiterKeys)
		require.Equal(t, 9, s.peek(l, "busy").Remaining)
		require.True(t, s.peek(l, "late").Allowed)
	})
}

// The key moves to another primary during each of the first passes, which therefore prove nothing.
func TestResetLimiterRepeatsWhileKeysMove(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	const primaries, disturbedPasses = 3, 3
	cluster := redistest.OwnCluster(t, primaries, time.Minute)
	s, ctx, pages := newLimitSite(t, cluster.Client(t)), t.Context(), 0
	l := s.limiter(ratelimit.NewTokenBucket, limitFor(1))
	s.take(l, "u", 10)
	s.Progress = func(int) {
		pages++
		if pages%primaries != 0 || pages > primaries*disturbedPasses {
			return
		}
		key := fmt.Sprint("missed", pages) // It appears behind the scan, as a key that has moved does.
		s.take(l, key, 10)
		migration := redistest.Must[*redistest.Migration](t)(cluster.Migrate(ctx, s.prefix+key))
		require.Equal(t, 1, redistest.Must[int](t)(migration.MoveKeys(ctx)))
	}
	s.resetAll(true)
	s.Progress = nil
	require.Empty(t, s.listed())
}

func TestEndedWindowIsNotCurrent(t *testing.T) {
	east := time.FixedZone("", 9*3600)
	for name, tt := range map[string]struct {
		limit ratelimit.Limit
		end   time.Duration
	}{
		"second":   {ratelimit.PerSecond(100), time.Second},
		"minute":   {ratelimit.PerMinute(100), time.Minute},
		"90s":      {ratelimit.Limit{Events: 100, Per: 90 * time.Second}, 90 * time.Second},
		"day":      {ratelimit.Daily(100, nil), 24 * time.Hour},
		"month":    {ratelimit.Monthly(100, east), (31*24 - 9) * time.Hour},
		"anchored": {ratelimit.Daily(100, nil).StartingAt(time.Date(1999, 1, 1, 9, 30, 45, 0, time.UTC)), 9*time.Hour + 30*time.Minute + 45*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inLimitTime(t, func(t *testing.T, s limitSite) {
				l := s.limiter(ratelimit.NewFixedWindow, tt.limit)
				time.Sleep(tt.end - 500*time.Millisecond)
				for range 20 {
					s.take(l, "u", 1)
				}
				old := s.show("u").States[0]
				require.EqualValues(t, 20, *old.Used)

				time.Sleep(500 * time.Millisecond)
				_, err := s.Limit(t.Context(), s.prefix, "u")
				require.ErrorIs(t, err, inspect.ErrNotFound)
				time.Sleep(9 * time.Second)
				require.EqualValues(t, 1, s.Client.Exists(t.Context(), old.RedisKey).Val(), "a busy counter outlives its window")
				s.take(l, "u", 1)
				states := s.show("u").States
				require.Len(t, states, 1)
				require.EqualValues(t, 1, *states[0].Used)
				if tt.end < time.Hour {
					require.EqualValues(t, 1, s.listed()[0].Keys)
				}
			})
		})
	}
}

func TestTooManyLimiters(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	s, _ := redistest.Own(t)
	c := s.Client(t)
	require.NoError(t, c.Eval(t.Context(), `for i = 0, 10000 do redis.call('SET', 'ratelimit:' .. i .. ':x', 1) end return 0`, nil).Err())
	_, err := (&inspect.Inspector{Client: c}).Limiters(t.Context(), inspect.LimiterScope{})
	require.ErrorContains(t, err, "-prefix")
}

// Under a shared prefix, the expiry of a counter decides. No real key may fail that test.
func TestResetLimiterReachesEveryWindow(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		limits := []ratelimit.Limit{ratelimit.PerSecond(99), ratelimit.PerMinute(99), ratelimit.PerHour(99)}
		for _, per := range []time.Duration{1500 * time.Millisecond, 90 * time.Minute, 24 * time.Hour, 48 * time.Hour, 100 * 365 * 24 * time.Hour} {
			limits = append(limits, ratelimit.Limit{Events: 99, Per: per})
		}
		zones := []*time.Location{time.UTC, time.FixedZone("", 86340), time.FixedZone("", -86340), time.FixedZone("", -1800)}
		for _, name := range []string{"Europe/London", "Atlantic/Azores", "America/New_York", "Australia/Lord_Howe"} {
			zones = append(zones, redistest.Must[*time.Location](t)(time.LoadLocation(name)))
		}
		for _, zone := range zones {
			for _, limit := range []ratelimit.Limit{ratelimit.Daily(99, zone), ratelimit.Weekly(99, zone), ratelimit.Monthly(99, zone)} {
				limits = append(limits, limit, limit.StartingAt(time.Date(1999, 1, 31, 23, 59, 59, 0, zone))) // a Sunday
			}
		}
		// The times are New Year, the end of a day, and a day on which the clocks go back.
		for _, at := range []string{"2000-01-01T00:00:00Z", "2000-02-29T23:59:59Z", "2000-10-29T00:30:00Z"} {
			time.Sleep(time.Until(redistest.Must[time.Time](t)(time.Parse(time.RFC3339, at))))
			for i, limit := range limits {
				l := s.limiter(ratelimit.NewFixedWindow, limit)
				s.take(l, fmt.Sprint("busy", i), 20)
				s.take(l, fmt.Sprint("busy", i), 79)
			}
			waiter := s.limiter(ratelimit.NewFixedWindow, ratelimit.PerSecond(1))
			for range 2 { // The second call leaves a marker and a counter of the next window.
				redistest.Must[ratelimit.Result](t)(waiter.Wait(t.Context(), "waiter"))
			}
			for _, build := range append(slices.Collect(maps.Values(limitAlgorithms)), limitRules) {
				l := s.limiter(build, limitFor(1))
				s.take(l, "order:1999-01-01", 10) // The caller's key ends like a window that is long over.
				s.take(l, "order:1999-01-01", 1)
			}
			require.Zero(t, s.resetAll(true).Skipped, at)
			require.Empty(t, s.Client.Keys(t.Context(), "*").Val(), at)
		}
	})
}

func TestCounterThatOutlivesItsWindowIsKept(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		const day = 24 * time.Hour
		counters := map[string]time.Duration{
			"2000-01-01T00:00": time.Hour, "2000-01-01T00": day, "2000-01-01": 2 * day, "1999-12-31": day, "2000-01-01+09:00": day,
			"1999-W52": 7 * day, "2000-01": 32 * day, "2000-45": time.Minute, "2000-01-02": 0,
		}
		for label, ttl := range counters {
			require.NoError(t, s.Client.Set(t.Context(), s.prefix+"signups:"+label, 812, ttl).Err())
		}
		_, err := s.ResetLimiter(t.Context(), s.prefix, "", true)
		require.ErrorIs(t, err, inspect.ErrNotFound)
		_, err = s.ResetLimit(t.Context(), s.prefix, "signups", "", true)
		require.ErrorIs(t, err, inspect.ErrNotFound)
		require.Len(t, s.Client.Keys(t.Context(), "*").Val(), len(counters))
	})
}
