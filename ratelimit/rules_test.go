package ratelimit_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func newRules(t *testing.T, s *redistest.Server, rules ...ratelimit.Rule) *ratelimit.Limiter {
	t.Helper()
	return must(t)(ratelimit.NewRules(client(t, s), "x", rules, &ratelimit.Options{Timeout: time.Minute}))
}

func TestRulesMixAlgorithms(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, key := client(t, s), redistest.ID()
		l := newRules(t, s,
			ratelimit.Rule{Name: "burst", Limit: withBurst(ratelimit.PerHour(3600), 20), Algorithm: ratelimit.TokenBucket},
			ratelimit.Rule{Name: "hour", Limit: ratelimit.PerHour(30)},
			ratelimit.Rule{Name: "month", Limit: ratelimit.Monthly(10_000, nil)},
		)
		r := take(t, l, key, 15)
		require.True(t, r.Allowed)
		require.Len(t, r.Rules, 3)
		require.Equal(t, []string{"burst", "hour", "month"}, []string{r.Rules[0].Name, r.Rules[1].Name, r.Rules[2].Name})
		require.Equal(t, 5, r.Remaining, "of the rule with the least")
		require.Equal(t, 20, r.Limit)
		require.Equal(t, 15, r.Rules[1].Remaining)
		require.Equal(t, 9_985, r.Rules[2].Remaining)

		// One rule denies: the others do not count.
		r = take(t, l, key, 10)
		require.False(t, r.Allowed)
		require.Positive(t, r.Rules[0].RetryAfter)
		require.Equal(t, r.Rules[0].RetryAfter, r.RetryAfter)
		require.Zero(t, r.Rules[1].RetryAfter)
		require.Equal(t, 15, r.Rules[1].Remaining)
		require.Equal(t, 9_985, r.Rules[2].Remaining)

		require.Equal(t, []string{"ratelimit:x:" + key}, c.Keys(ctx, "*"+key+"*").Val())
		require.Positive(t, c.PTTL(ctx, "ratelimit:x:"+key).Val())
		r = take(t, l, key, 21)
		require.Equal(t, ratelimit.Never, r.RetryAfter)
		require.Equal(t, ratelimit.Never, r.Rules[0].RetryAfter)
		require.Equal(t, 5, r.Remaining)
	})
}

func TestBadRules(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Mini(t))
	ok := ratelimit.Rule{Name: "a", Limit: ratelimit.PerSecond(1)}
	for want, rules := range map[string][]ratelimit.Rule{
		"there are 0 rules, must be 1 to 100":   nil,
		"there are 101 rules, must be 1 to 100": make([]ratelimit.Rule, 101),
		"rule 0 has no name":                    {{Limit: ok.Limit}},
		`two rules are named "A"`:               {ok, {Name: "A", Limit: ok.Limit}},
		`the algorithm of rule "b" is 9`:        {ok, {Name: "b", Limit: ok.Limit, Algorithm: 9}},
		`rule "b": Limit.Per is 0s`:             {ok, {Name: "b"}},
	} {
		_, err := ratelimit.NewRules(c, "x", rules, nil)
		require.ErrorContains(t, err, want)
	}
	_, err := ratelimit.NewRules(c, "x", []ratelimit.Rule{ok}, new(plan).options())
	require.ErrorContains(t, err, "use Rule.LimitFor")
	rules := []ratelimit.Rule{ok}
	l := must(t)(ratelimit.NewRules(c, "x", rules, &ratelimit.Options{Timeout: time.Minute}))
	rules[0].Limit.Events = 100 // the limiter has its own
	require.Equal(t, 1, peek(t, l, "u").Limit)
}

func TestRulesWithoutALimit(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := client(t, s)
	limits := map[string]ratelimit.Limit{}
	limitFor := func(rule string) ratelimit.LimitFunc {
		return func(context.Context, string) (ratelimit.Limit, error) { return limits[rule], nil }
	}
	l := must(t)(ratelimit.NewRules(c, "x", []ratelimit.Rule{
		{Name: "a", Limit: perDay(2), LimitFor: limitFor("a")}, {Name: "b", Limit: perDay(1), LimitFor: limitFor("b")},
	}, &ratelimit.Options{Timeout: time.Minute}))
	require.True(t, take(t, l, "u", 1).Allowed)
	require.False(t, take(t, l, "u", 1).Allowed)
	limits["b"] = ratelimit.Unlimited
	r := take(t, l, "u", 1)
	require.True(t, r.Allowed)
	require.Equal(t, math.MaxInt, r.Rules[1].Remaining)
	require.Equal(t, "b", r.Rules[1].Name)
	require.Zero(t, r.Remaining)
	require.NoError(t, r.Refund(ctx))
	require.Equal(t, 1, peek(t, l, "u").Remaining)

	limits["b"] = ratelimit.PerMinute(0)
	r = take(t, l, "u", 1)
	require.Equal(t, ratelimit.Never, r.RetryAfter)
	require.Equal(t, ratelimit.Never, r.Rules[1].RetryAfter)
	require.Zero(t, r.Remaining)
	require.Equal(t, 1, r.Rules[0].Remaining, "the other does not count it")

	limits["a"], limits["b"] = ratelimit.Unlimited, ratelimit.Unlimited
	sent := redistest.Count(c)
	for range 3 {
		r = take(t, l, "u", 1_000_000)
		require.Equal(t, math.MaxInt, r.Remaining)
		require.Len(t, r.Rules, 2)
		require.NoError(t, r.Refund(ctx))
	}
	require.Zero(t, sent.Trips())
}

// A limiter with another set of rules, as of the last version or of a plan without one, keeps the
// counts of the others.
func TestRulesOfAnotherVersion(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, id := client(t, s), redistest.ID()
		second := ratelimit.Rule{Name: "second", Limit: ratelimit.PerSecond(5), Algorithm: ratelimit.TokenBucket}
		both, one := newRules(t, s, second, ratelimit.Rule{Name: "day", Limit: perDay(5)}), newRules(t, s, second)
		r := take(t, both, id, 2)
		key := "ratelimit:x:" + id
		before := c.PTTL(ctx, key).Val()
		require.Greater(t, before, 24*time.Hour-time.Second)
		take(t, one, id, 1)
		require.Greater(t, c.PTTL(ctx, key).Val(), before-time.Minute)
		require.NoError(t, r.Refund(ctx))
		require.Greater(t, c.PTTL(ctx, key).Val(), before-time.Minute)

		require.NoError(t, c.Persist(ctx, key).Err())
		take(t, one, id, 1)
		require.Positive(t, c.PTTL(ctx, key).Val(), "a key that lost its TTL gets one")
	})
}

// A plan can have a calendar limit where another has a bucket.
func TestRuleOfABucketBecomesACalendar(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		var p plan
		l, key := must(t)(algorithms["rule of bucket"](client(t, s), "x", ratelimit.PerMinute(7), p.options())), redistest.ID()
		s.MidHour(t)
		require.True(t, take(t, l, key, 3).Allowed)
		p.set(ratelimit.Monthly(5, nil))
		calendar := take(t, l, key, 5)
		require.True(t, calendar.Allowed)
		p.set(ratelimit.Limit{})
		require.True(t, take(t, l, key, 1).Allowed)
		p.set(ratelimit.Monthly(5, nil))
		require.False(t, take(t, l, key, 1).Allowed, "the month is still used up")
		require.NoError(t, calendar.Refund(ctx))
		require.Equal(t, 5, peek(t, l, key).Remaining)
	})
}

func TestCalendarRuleFollowsAJumpOfTheClock(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	l := newRules(t, s, ratelimit.Rule{Name: "day", Limit: ratelimit.Daily(3, nil)})
	for range 3 {
		require.Equal(t, 3, admit(t, l, 5))
		s.Advance(t, 72*time.Hour)
	}
}

// Events that wait for one rule are counted in the others at the time at which they are allowed.
func TestRulesCountWhenEventsAreAllowed(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := newRules(t, s,
			ratelimit.Rule{Name: "bucket", Limit: ratelimit.PerSecond(5), Algorithm: ratelimit.TokenBucket},
			ratelimit.Rule{Name: "minute", Limit: ratelimit.PerMinute(5), Algorithm: ratelimit.FixedWindow},
		)
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(90 * time.Second)))
		take(t, l, "u", 5)
		r, err := l.WaitN(ctx, "u", 5)
		require.NoError(t, err)
		require.Equal(t, time.Now().Truncate(time.Minute), time.Now())
		require.True(t, r.Allowed)
		r = peek(t, l, "u")
		require.Zero(t, r.Rules[0].Remaining, "the bucket is empty now")
		require.Equal(t, time.Minute, r.RetryAfter)
	})
}

// An event that waited for a new day leaves a state with four numbers. A plan with a bucket can follow.
func TestRuleOfACalendarWithWaitersBecomesABucket(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var p plan
		l := must(t)(algorithms["rule of bucket"](client(t, s), "x", ratelimit.PerMinute(7), p.options()))
		redistest.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(48*time.Hour - 20*time.Second)))
		p.set(ratelimit.Daily(5, nil))
		require.True(t, take(t, l, "u", 5).Allowed)
		_, err := l.Wait(ctx, "u")
		require.NoError(t, err)
		redistest.Sleep(8 * time.Hour)
		p.set(ratelimit.Limit{})
		r, err := l.Allow(ctx, "u")
		require.NoError(t, err)
		require.True(t, r.Allowed)
	})
}

// A bucket that owes more than it holds has a state with three numbers, as a counter.
func TestRuleOfABucketInDebtBecomesACalendar(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var p plan
		l := must(t)(algorithms["rule of bucket"](client(t, s), "x", ratelimit.Limit{Events: 99_991, Per: time.Minute}, p.options()))
		redistest.Sleep(12345678 * time.Microsecond)
		r := take(t, l, "u", 90_000)
		redistest.Sleep(1234567 * time.Microsecond)
		require.NoError(t, r.SetCost(ctx, 150_001))
		p.set(ratelimit.Monthly(100_000, nil))
		require.Equal(t, 100_000, peek(t, l, "u").Remaining)
	})
}
