package meter_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// These tests check the arithmetic itself. Those of package ratelimit compare it with the scripts.

const second = int64(1e6) // in microseconds

func perMinute(events int) quota.Limit { return quota.Limit{Events: events, Per: time.Minute} }

func TestAnchoredStatus(t *testing.T) {
	t.Parallel()
	require.Equal(t, meter.Status{Limit: 5, Remaining: 5}, meter.Anchored{Limit: 5}.Status(5), "not started")
	window := meter.Anchored{Limit: 5, Used: 3, Left: time.Second}
	require.Equal(t, meter.Status{Limit: 5, Remaining: 2, More: time.Second, ResetAfter: time.Second}, window.Status(2))
	require.Equal(t, time.Second, window.Status(3).RetryAfter)
	window.Used = 9
	require.Zero(t, window.Status(0).Remaining, "overdrawn")
	require.Zero(t, window.Status(0).RetryAfter)
}

// For every state of a small counter, RetryAfter is the first microsecond at which the events fit.
func TestCounterAgainstItsDefinition(t *testing.T) {
	t.Parallel()
	const limit, length = 4, 20
	check := func(c meter.Counter, now int64) {
		counted := func(at int64) int {
			used, last := c.Used, c.Last
			for ; at >= length; at -= length {
				used, last = 0, used
			}
			if !c.Slides {
				return used
			}
			return used + last*int(length-at)/length
		}
		for n := 1; n <= limit; n++ {
			fits := now
			for counted(fits)+n > limit {
				fits++
			}
			s := c.Status(n, now)
			require.Equal(t, meter.Micros(fits-now), s.RetryAfter, "%d events at %d in %+v", n, now, c)
			require.Equal(t, max(limit-counted(now), 0), s.Remaining, "at %d in %+v", now, c)
		}
	}
	for used := range limit + 3 {
		for last := range limit + 3 {
			for now := range int64(length) {
				for _, slides := range []bool{false, true} {
					check(meter.Counter{Limit: limit, Stop: length, Used: used, Last: last, Slides: slides}, now)
				}
			}
		}
	}
}

func TestNothingOvertakesAReservedWindow(t *testing.T) {
	t.Parallel()
	s := meter.Counter{Limit: 5, Start: 10 * second, Stop: 20 * second, Used: 1}.Status(1, 7*second)
	require.Zero(t, s.Remaining)
	require.Equal(t, 3*time.Second, s.RetryAfter)
}

func TestRateIsExact(t *testing.T) {
	t.Parallel()
	require.Equal(t, meter.Rate{Cost: second, PerMicro: 3, Empty: 3 * second}, meter.RateOf(quota.Limit{Events: 3, Per: time.Second}))
	require.Equal(t, meter.Rate{Cost: second, PerMicro: 1, Empty: 5 * second}, meter.RateOf(quota.Limit{Events: 60, Per: time.Minute, Burst: 5}))
}

func TestRateThatLuaCannotHoldIsSlightlySlower(t *testing.T) {
	t.Parallel()
	limit := quota.Limit{Events: 1_000_003, Per: 30 * quota.Day}
	r := meter.RateOf(limit)
	require.LessOrEqual(t, r.Empty+r.PerMicro*meter.Horizon.Microseconds(), int64(quota.MaxEvents))
	fillTime := meter.Micros(r.Empty / r.PerMicro)
	require.GreaterOrEqual(t, fillTime, limit.Per)
	require.Less(t, fillTime, limit.Per+time.Millisecond)
}

func TestBucketRefillsAndReserves(t *testing.T) {
	t.Parallel()
	limit := perMinute(6)
	b := meter.FullBucket(limit)
	require.Equal(t, meter.Status{Limit: 6, Remaining: 6}, b.Status(limit, 6, second))
	b = b.Take(limit, 6, second, second)
	want := meter.Status{Limit: 6, Remaining: 2, RetryAfter: 15 * time.Second, ResetAfter: 35 * time.Second, More: 5 * time.Second}
	require.Equal(t, want, b.Status(limit, 4, 26*second))
	b = b.Take(limit, 4, 26*second, 41*second)
	require.Equal(t, 25*time.Second, b.Status(limit, 1, 26*second).RetryAfter, "behind the reservation")
	require.Equal(t, 6, b.Status(limit, 1, 1000*second).Remaining)
}

func TestBucketCorrections(t *testing.T) {
	t.Parallel()
	limit := perMinute(6)
	b := meter.FullBucket(limit).Take(limit, 4, second, second)
	require.Equal(t, 5, b.Correct(limit, -3, second, second).Status(limit, 1, second).Remaining)
	require.Equal(t, 50*time.Second, b.Correct(limit, 6, second, second).Status(limit, 1, second).RetryAfter, "overdrawn by 4")
	later := 61 * second
	b = b.Take(limit, 6, later, later)
	require.Equal(t, b, b.Correct(limit, -4, later, second), "those tokens were refilled long ago")
}

func TestBucketUnderAnotherLimit(t *testing.T) {
	t.Parallel()
	old, higher, lower := perMinute(60), perMinute(120), perMinute(6)
	b := meter.FullBucket(old).Take(old, 60, second, second)
	require.Equal(t, 60, b.Status(higher, 1, second).Remaining, "what was used stays used")

	upgraded, canReserve := b.Upgrade(higher, 70, second)
	require.True(t, canReserve)
	require.Equal(t, 5*time.Second, upgraded.Status(higher, 70, second).RetryAfter, "at the higher rate")

	same, canReserve := b.Upgrade(lower, 1, second)
	require.False(t, canReserve)
	require.Equal(t, b, same)
	require.Equal(t, 55*time.Second, b.Status(lower, 1, second).RetryAfter, "at the recorded rate")
}

func TestLargeBurstBlocksASmallerLimitForOnePeriod(t *testing.T) {
	t.Parallel()
	large, small := quota.Limit{Events: 6, Per: time.Minute, Burst: 600}, perMinute(6)
	b := meter.FullBucket(large).Take(large, 600, second, second)
	require.Equal(t, time.Minute, b.Status(small, 1, second).RetryAfter)
	require.Equal(t, 6, b.Status(small, 1, 61*second).Remaining)
}

func TestCombine(t *testing.T) {
	t.Parallel()
	rules := []meter.Rule{{Name: "a"}, {Name: "b"}, {Name: "free"}}
	limits := []quota.Limit{perMinute(5), {Events: 9, Per: time.Hour}, {Schedule: quota.Unlimited}}
	d := meter.Combine(rules, limits, []meter.Status{
		{Limit: 5, Remaining: 1, More: 1, RetryAfter: 7, ResetAfter: 8}, {Limit: 9, Remaining: 1, More: 2, RetryAfter: 3, ResetAfter: 9}, {},
	})
	require.EqualValues(t, 7, d.Wait)
	require.Equal(t, meter.Status{Limit: 9, Remaining: 1, More: 2, ResetAfter: 9}, d.Status, "of two equal rules, the one that recovers later")
	require.Equal(t, time.Hour, d.Rules[1].Window)
	require.Equal(t, meter.Status{Name: "free", Limit: math.MaxInt, Remaining: math.MaxInt}, d.Rules[2])

	d = meter.Combine([]meter.Rule{{}}, []quota.Limit{perMinute(0)}, make([]meter.Status, 1))
	require.Equal(t, meter.Never, d.Wait)
	require.Nil(t, d.Rules, "only NewRules reports its rules")
}

func TestBlockShowsOnlyInTheTightestRule(t *testing.T) {
	t.Parallel()
	tight, monthly := meter.Status{Limit: 5, Remaining: 2}, meter.Status{Limit: 1000, Remaining: 900}
	d := meter.Decision{Status: tight, Rules: []meter.Status{tight, monthly}}.Blocked(time.Hour)
	require.Equal(t, time.Hour, d.Wait)
	require.Equal(t, []meter.Status{{Limit: 5, RetryAfter: time.Hour, ResetAfter: time.Hour, More: time.Hour}, monthly}, d.Rules)
}

func TestRequestThatIsTooLargeBecomesAPeek(t *testing.T) {
	t.Parallel()
	req := meter.Request{Limits: []quota.Limit{perMinute(9), perMinute(5)}, N: 5, Purpose: meter.Waiting, MaxWait: time.Second}
	require.Equal(t, req, req.OrPeek())
	req.N = 6
	require.Equal(t, meter.Request{Limits: req.Limits, N: 1, Purpose: meter.Peeking}, req.OrPeek())
}
