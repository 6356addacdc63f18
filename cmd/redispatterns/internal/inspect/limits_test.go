package inspect_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

type limitConstructor func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error)

var limitAlgorithms = map[string]limitConstructor{
	"fixed window":    ratelimit.NewFixedWindow,
	"sliding window":  ratelimit.NewSlidingWindow,
	"sliding counter": ratelimit.NewSlidingCounter,
	"token bucket":    ratelimit.NewTokenBucket,
	"anchored window": ratelimit.NewAnchoredWindow,
}

// limitRules is a constructor with the rules "bucket", "sliding" and "fixed".
func limitRules(c redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
	return ratelimit.NewRules(c, name, []ratelimit.Rule{
		{Name: "bucket", Limit: limit, Algorithm: ratelimit.TokenBucket},
		{Name: "sliding", Limit: limit},
		{Name: "fixed", Limit: limit, Algorithm: ratelimit.FixedWindow},
	}, opts)
}

// limitFor returns a limit of 10 whose window does not end during a test.
func limitFor(years int) ratelimit.Limit {
	return ratelimit.Limit{Events: 10, Per: time.Duration(years) * 365 * 24 * time.Hour}
}

// A limitSite writes with the library and reads with an Inspector.
type limitSite struct {
	*inspect.Inspector
	t      *testing.T
	prefix string
}

func newLimitSite(t *testing.T, c redis.UniversalClient) limitSite {
	return limitSite{&inspect.Inspector{Client: c}, t, redistest.ID() + "[*]:"}
}

func onLimitServers(t *testing.T, fn func(t *testing.T, s limitSite)) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) { fn(t, newLimitSite(t, s.Client(t))) })
	t.Run("cluster", func(t *testing.T) {
		redistest.Slow(t)
		fn(t, newLimitSite(t, redistest.ThreeMasters(t).Client(t)))
	})
}

// inLimitTime runs fn in virtual time, which begins at 2000-01-01T00:00:00Z.
func inLimitTime(t *testing.T, fn func(t *testing.T, s limitSite)) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) { fn(t, newLimitSite(t, s.Client(t))) })
}

func (s limitSite) limiter(build limitConstructor, limit ratelimit.Limit) *ratelimit.Limiter {
	return redistest.Must[*ratelimit.Limiter](s.t)(build(s.Client, "api", limit, &ratelimit.Options{Prefix: s.prefix, Timeout: time.Minute, BlockFor: time.Hour}))
}

func (s limitSite) take(l *ratelimit.Limiter, key string, n int) ratelimit.Result {
	s.t.Helper()
	return redistest.Must[ratelimit.Result](s.t)(l.AllowN(s.t.Context(), key, n))
}

func (s limitSite) peek(l *ratelimit.Limiter, key string) ratelimit.Result {
	s.t.Helper()
	return redistest.Must[ratelimit.Result](s.t)(l.Peek(s.t.Context(), key))
}

func (s limitSite) show(key string) inspect.Limit {
	s.t.Helper()
	return redistest.Must[inspect.Limit](s.t)(s.Limit(s.t.Context(), s.prefix, key))
}

func (s limitSite) reset(key, rule string, apply bool) inspect.Limit {
	s.t.Helper()
	return redistest.Must[inspect.Limit](s.t)(s.ResetLimit(s.t.Context(), s.prefix, key, rule, apply))
}

// limitLines returns a line for each state.
func limitLines(l inspect.Limit) (lines []string) {
	for _, s := range l.States {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s: %s", s.Rule, s.Algorithm, s.Summary)))
	}
	return lines
}

func TestLimitInPlainWords(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		limiters := map[string]*ratelimit.Limiter{
			"rules": s.limiter(limitRules, ratelimit.PerMinute(10)), "calendar": s.limiter(limitRules, ratelimit.Daily(10, nil)),
		}
		for name, build := range limitAlgorithms {
			limiters[name] = s.limiter(build, ratelimit.PerMinute(10))
		}
		for _, step := range []struct {
			pause time.Duration
			n     int
		}{{50 * time.Second, 6}, {25 * time.Second, 1}} {
			time.Sleep(step.pause)
			for key, l := range limiters {
				require.True(t, s.take(l, key, step.n).Allowed, key)
			}
		}
		const (
			bucket  = "token bucket: 3 of 10 tokens used under the limit 10/1m; the next event fits now"
			sliding = "sliding counter: about 5 events in the last 1m: 1 in the window from 2000-01-01T00:01:00Z, and a share of the 6 in the one before"
			daily   = " calendar window: 7 events in the window from 2000-01-01T00:00:00Z; its period is not recorded"
		)
		for key, want := range map[string][]string{
			"fixed window":    {"fixed window: 1 event in the window 2000-01-01T00:01"},
			"sliding window":  {"sliding window: 7 events from 2000-01-01T00:00:50Z to 2000-01-01T00:01:15Z; each counts for one period"},
			"anchored window": {"anchored window: 7 events in the window of 1m from 2000-01-01T00:00:50Z"},
			"sliding counter": {sliding},
			"token bucket":    {bucket},
			"rules":           {"bucket " + bucket, "fixed fixed window: 1 event in the window of 1m from 2000-01-01T00:01:00Z", "sliding " + sliding},
			"calendar":        {"bucket" + daily, "fixed" + daily, "sliding" + daily},
		} {
			l := s.show(key)
			require.Equal(t, want, limitLines(l))
			require.Zero(t, l.BlockedUntil)
			for _, state := range l.States {
				require.Equal(t, s.Client.PTTL(t.Context(), state.RedisKey).Val(), time.Until(state.Expires), key)
				require.Equal(t, state.Algorithm == "token bucket", state.Limit != "", "only a bucket records its limit")
			}
		}
	})
}

func TestLimitAgreesWithPeekAsTimePasses(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		l := s.limiter(limitRules, ratelimit.Limit{Events: 7, Per: 11 * time.Second})
		s.take(l, "u", 7)
		for range 11 { // The hash lives for more than one period.
			rules := s.peek(l, "u").Rules
			for _, state := range s.show("u").States {
				rule := rules[slices.IndexFunc(rules, func(r ratelimit.RuleResult) bool { return r.Name == state.Rule })]
				require.EqualValues(t, rule.Limit-rule.Remaining, *state.Used, state.Summary)
				if state.Rule == "bucket" {
					require.Equal(t, rule.RetryAfter, time.Until(state.NextEvent), state.Summary)
				}
			}
			time.Sleep(1001 * time.Millisecond)
		}
	})
}

func TestLimitOfABucketCanBeParsed(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		for i, limit := range []ratelimit.Limit{
			{Events: 3, Per: time.Second, Burst: 8}, {Events: 999_983, Per: 30 * 24 * time.Hour}, {Events: 9, Per: 1500 * time.Microsecond},
			{Events: 1, Per: 90 * time.Minute, Burst: 1000}, {Events: 1_000_000_007, Per: time.Hour},
		} {
			l, key := s.limiter(ratelimit.NewTokenBucket, limit), fmt.Sprint(i)
			size := s.peek(l, key).Limit
			require.NoError(t, s.take(l, key, size).SetCost(t.Context(), size+2))
			state := s.show(key).States[0]
			require.Equal(t, limit, redistest.Must[ratelimit.Limit](t)(ratelimit.ParseLimit(state.Limit)))
			require.EqualValues(t, size+2, *state.Used)
			require.Equal(t, s.peek(l, key).RetryAfter, time.Until(state.NextEvent))
			require.Contains(t, state.Summary, "the next event fits in ")
		}
	})
}

func TestLimitFindsEveryKindOfFixedWindow(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		east, west := time.FixedZone("", 9*3600), time.FixedZone("", -(3*3600+1800))
		limits := []ratelimit.Limit{
			ratelimit.Daily(5, east), ratelimit.Weekly(5, nil), ratelimit.Weekly(5, west), ratelimit.Monthly(5, nil),
			ratelimit.Monthly(5, east).StartingAt(time.Date(1999, 3, 15, 9, 30, 0, 0, east)),
		}
		for _, per := range []time.Duration{
			1500 * time.Microsecond, 250 * time.Millisecond, time.Second, 90 * time.Second, time.Minute, 5 * time.Minute,
			time.Hour, 6 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour,
		} {
			limits = append(limits, ratelimit.Limit{Events: 5, Per: per})
		}
		for _, limit := range limits {
			s.take(s.limiter(ratelimit.NewFixedWindow, limit), "u", 2)
		}
		require.Len(t, s.reset("u", "", true).States, len(limits))
		require.Empty(t, s.Client.Keys(t.Context(), "*").Val())
	})
}

func TestLimitShowsAndResetsReservations(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		rule := ratelimit.Rule{Name: "r", Limit: ratelimit.Limit{Events: 2, Per: 200 * time.Millisecond}, Algorithm: ratelimit.FixedWindow}
		l := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewRules(s.Client, "api", []ratelimit.Rule{rule}, &ratelimit.Options{Prefix: s.prefix}))
		for range 7 {
			go l.Wait(t.Context(), "u")
			redistest.Sleep(0)
		}
		want := []string{"r fixed window: 2 events in the window of 200ms from 2000-01-01T00:00:00Z, and 5 reserved in later ones"}
		require.Equal(t, want, limitLines(s.reset("u", "r", true)))
		require.Empty(t, s.Client.Keys(t.Context(), "*").Val())
		time.Sleep(time.Second)
	})
}

func TestResetLimitReachesEveryAlgorithmAndSibling(t *testing.T) {
	onLimitServers(t, func(t *testing.T, s limitSite) {
		var limiters []*ratelimit.Limiter
		for _, years := range []int{50, 100} {
			for _, build := range limitAlgorithms {
				limiters = append(limiters, s.limiter(build, limitFor(years)))
			}
			limiters = append(limiters, s.limiter(limitRules, limitFor(years)))
		}
		for _, key := range []string{"user42", "a}b", "{tag}*", "~" + s.prefix, strings.Repeat("long", 100)} {
			for _, l := range limiters {
				s.take(l, key, 8)
			}
			require.False(t, s.take(limiters[0], key, 3).Allowed)

			planned := s.reset(key, "", false)
			require.Len(t, planned.States, 2*(len(limitAlgorithms)+3), key)
			require.WithinDuration(t, planned.Now.Add(time.Hour), planned.BlockedUntil, redistest.Patience)
			siblings := 0
			for _, state := range planned.States {
				require.EqualValues(t, 8, *state.Used, "%+v", state)
				if state.Sibling {
					siblings++
				}
			}
			require.Equal(t, len(planned.States)-3, siblings, "all but the main key and two fixed windows")
			require.False(t, s.peek(limiters[0], key).Allowed, "nothing changes without apply")

			removed := s.reset(key, "", true)
			require.Len(t, removed.States, len(planned.States))
			require.Equal(t, planned.BlockedUntil, removed.BlockedUntil)
			for _, l := range limiters {
				require.Equal(t, 10, s.peek(l, key).Remaining)
			}
			_, err := s.ResetLimit(t.Context(), s.prefix, key, "", true)
			require.ErrorIs(t, err, inspect.ErrNotFound)
		}
	})
}

func TestResetLimitOfOneRule(t *testing.T) {
	onLimitServers(t, func(t *testing.T, s limitSite) {
		first, second := s.limiter(limitRules, limitFor(50)), s.limiter(limitRules, limitFor(100))
		remaining := func(l *ratelimit.Limiter) (left []int) {
			for _, rule := range s.peek(l, "u").Rules {
				left = append(left, rule.Remaining)
			}
			return left
		}
		s.take(first, "u", 8)
		s.take(second, "u", 8)
		s.take(first, "u", 3)

		_, err := s.ResetLimit(t.Context(), s.prefix, "u", "buck", true)
		require.ErrorIs(t, err, inspect.ErrNotFound)
		require.Len(t, s.reset("u", "bucket", false).States, 2)
		require.NotZero(t, s.show("u").BlockedUntil)
		require.Len(t, s.show("u").States, 6)

		require.NotZero(t, s.reset("u", "bucket", true).BlockedUntil)
		require.Equal(t, []int{10, 2, 2}, remaining(first))
		require.Equal(t, []int{10, 2, 2}, remaining(second))
		require.True(t, s.take(first, "u", 2).Allowed)
	})
}

func TestResetLimitTakesNamesLiterally(t *testing.T) {
	onLimitServers(t, func(t *testing.T, s limitSite) {
		others := []string{"user420", "user42:x", "xuser42", "user42}", "user42:2026-08-09", "user42:2026-08-09T12"}
		for name, build := range limitAlgorithms {
			l := s.limiter(build, limitFor(100))
			for _, key := range others {
				require.True(t, s.take(l, key, 1).Allowed, name)
			}
		}
		foreign := map[string][]any{
			"text": {"set", "17"}, "hash": {"hset", "visits", "3"}, "board": {"zadd", 12, "123456789012345678"}, "list": {"rpush", "1"},
		}
		keys := []string{"user42", "user4?", "user*", "*"}
		for key, command := range foreign {
			require.NoError(t, s.Client.Do(t.Context(), slices.Insert(command, 1, any(s.prefix+key))...).Err())
			keys = append(keys, key)
		}
		for _, key := range keys {
			_, err := s.ResetLimit(t.Context(), s.prefix, key, "", true)
			require.ErrorIs(t, err, inspect.ErrNotFound, key)
		}
		for _, key := range others {
			require.Len(t, s.show(key).States, len(limitAlgorithms), key)
		}
		for key := range foreign {
			require.EqualValues(t, 1, s.Client.Exists(t.Context(), s.prefix+key).Val(), key)
		}
	})
}

// These states have no tags, so they tell neither a limit nor a period.
func TestLimitOfUntaggedStates(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		const (
			bucket  = "token bucket: full at 2000-01-01T00:00:30Z; its limit is not recorded"
			counter = "counter: 7 events in the window from 2000-01-01T00:00:00Z and 42 in the one before; its period is not recorded"
		)
		for _, tt := range []struct {
			command []any
			want    []string
		}{
			{[]any{"set", "946684830000000"}, []string{bucket}},
			{[]any{"set", "946684830000000 2"}, []string{bucket}},
			{[]any{"set", "946684830000000 2 946684800000000"}, []string{bucket}},
			{[]any{"set", "946684800000000 7 42"}, []string{counter}},
			{[]any{"set", "946684800000000 7 42 946684799000000"}, []string{counter}},
			{[]any{"hset", "a", "b946684830000000 0", "b", "946684800000000 7 42"}, []string{"a " + bucket, "b " + counter}},
			{
				[]any{"zadd", 946684800000000, "1234567890123450000"},
				[]string{"sliding window: 1 event from 2000-01-01T00:00:00Z to 2000-01-01T00:00:00Z; each counts for one period"},
			},
		} {
			const key = "u:2000-01-01"
			require.NoError(t, s.Client.Do(t.Context(), slices.Insert(tt.command, 1, any(s.prefix+key))...).Err())
			require.NoError(t, s.Client.Expire(t.Context(), s.prefix+key, time.Minute).Err())
			_, err := s.Limit(t.Context(), s.prefix, "u")
			require.ErrorIs(t, err, inspect.ErrNotFound, "the key is no fixed window of u")
			require.Equal(t, tt.want, limitLines(s.reset(key, "", true)))
			require.Empty(t, s.Client.Keys(t.Context(), "*").Val())
		}
	})
}

// Each scan takes more than a window, and the application counts throughout.
func TestResetLimitOfABusyKeyEnds(t *testing.T) {
	inLimitTime(t, func(t *testing.T, s limitSite) {
		perSecond, perHour := s.limiter(ratelimit.NewFixedWindow, ratelimit.PerSecond(100)), s.limiter(ratelimit.NewFixedWindow, ratelimit.PerHour(100))
		s.take(perHour, "u", 50)
		s.Progress = func(int) {
			time.Sleep(time.Second)
			s.take(perSecond, "u", 1)
			s.take(perHour, "u", 1)
		}
		s.reset("u", "", true)
		require.Equal(t, 98, s.peek(perHour, "u").Remaining)
	})
}

func TestLimitOnlyReads(t *testing.T) {
	t.Parallel()
	server := redistest.Mini(t)
	rdb := server.Client(t)
	s := newLimitSite(t, rdb)
	for _, build := range limitAlgorithms {
		s.take(s.limiter(build, limitFor(100)), "u", 1)
	}
	s.take(s.limiter(limitRules, limitFor(100)), "u", 1)
	sent := redistest.Count(rdb)
	s.show("u")
	s.reset("u", "fixed", false)
	readsTheTime := []string{"evalsha", "eval", "time"}
	require.Subset(t, append(readsTheTime, "scan", "info", "type", "pttl", "get", "getrange", "hscan", "zcard", "zrange"), sent.Commands())
}

func TestLimitArguments(t *testing.T) {
	t.Parallel()
	rdb := redistest.Mini(t).Client(t)
	in, ctx := &inspect.Inspector{Client: rdb}, context.Background()
	l := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewTokenBucket(rdb, "api", limitFor(1), &ratelimit.Options{Namespace: "shop:", Timeout: time.Minute}))
	redistest.Must[ratelimit.Result](t)(l.Allow(ctx, "u"))
	prefix := redistest.Must[string](t)(inspect.LimitPrefix("shop:", "api"))
	require.Len(t, redistest.Must[inspect.Limit](t)(in.Limit(ctx, prefix, "u")).States, 1)

	for _, name := range []string{"", "api:u"} {
		_, err := inspect.LimitPrefix("", name)
		require.ErrorContains(t, err, "the limiter's name")
	}
	_, err := in.ResetLimit(ctx, "", prefix+"u", "", true)
	require.ErrorContains(t, err, "the prefix is empty")
	_, err = in.ResetLimit(ctx, prefix, "", "", true)
	require.ErrorContains(t, err, "the key is empty")
}
