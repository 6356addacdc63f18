package ratelimit_test

import (
	"context"
	"errors"
	"io"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A plan is a LimitFor that returns what it is set to.
type plan struct {
	atomic.Pointer[ratelimit.Limit]
}

func (p *plan) set(l ratelimit.Limit) { p.Store(&l) }

func (p *plan) options() *ratelimit.Options {
	p.set(ratelimit.Limit{})
	return &ratelimit.Options{LimitFor: func(context.Context, string) (ratelimit.Limit, error) { return *p.Load(), nil }}
}

func TestLimitsThatChange(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		var p plan
		c, key := client(t, s), redistest.ID()
		l := must(t)(build(c, "x", perCentury(10), p.options()))
		require.Equal(t, 2, take(t, l, key, 8).Remaining)

		p.set(perCentury(20)) // raised: there is more at once
		r := peek(t, l, key)
		require.Equal(t, 20, r.Limit)
		require.Equal(t, 12, r.Remaining)

		p.set(perCentury(5)) // lowered: what was taken remains taken
		r = take(t, l, key, 5)
		require.False(t, r.Allowed)
		require.Equal(t, 5, r.Limit)
		require.Positive(t, r.RetryAfter)
		require.Equal(t, ratelimit.Never, take(t, l, key, 6).RetryAfter)

		p.set(ratelimit.Limit{}) // its own again
		require.Equal(t, 2, peek(t, l, key).Remaining)

		p.set(ratelimit.PerHour(3)) // another window
		for range 4 {
			take(t, l, key, 1)
		}
		require.NoError(t, l.Reset(ctx, key))
		require.Equal(t, 3, peek(t, l, key).Remaining)

		p.set(ratelimit.PerMinute(0))
		require.Equal(t, ratelimit.Never, take(t, l, key, 1).RetryAfter)
	})
}

func TestLimitsThatNeedNoRedis(t *testing.T) {
	t.Parallel()
	for name, build := range algorithms {
		var p plan
		c := client(t, redistest.Mini(t))
		l := must(t)(build(c, "x", perCentury(1), p.options()))
		sent := redistest.Count(c)
		p.set(ratelimit.Unlimited)
		for range 5 {
			r := take(t, l, "u", math.MaxInt)
			require.True(t, r.Allowed, name)
			require.Equal(t, math.MaxInt, r.Limit, name)
			require.Equal(t, math.MaxInt, r.Remaining, name)
			require.NoError(t, r.Refund(ctx))
		}
		require.True(t, peek(t, l, "u").Allowed)

		p.set(ratelimit.PerMinute(0))
		for _, r := range []ratelimit.Result{take(t, l, "u", 1), peek(t, l, "u")} {
			require.False(t, r.Allowed, name)
			require.Equal(t, ratelimit.Never, r.RetryAfter, name)
			require.Zero(t, r.Limit)
		}
		_, err := l.Wait(ctx, "u")
		require.ErrorIs(t, err, ratelimit.ErrLimited)
		require.Zero(t, sent.Trips(), name)
		p.set(ratelimit.Unlimited)
		require.NoError(t, l.Reset(ctx, "u"))

		l = must(t)(build(c, "x", ratelimit.PerHour(0), nil))
		require.Equal(t, ratelimit.Never, take(t, l, "u", 1).RetryAfter, "%s: the limiter's own limit", name)
	}
}

func TestLimitForThatFails(t *testing.T) {
	t.Parallel()
	mine := errors.New("no plan")
	for name, build := range algorithms {
		c := client(t, redistest.Mini(t))
		var limit ratelimit.Limit
		var fails error
		l := must(t)(build(c, "x", perCentury(1), &ratelimit.Options{
			OnFailure: ratelimit.FailOpen,
			LimitFor:  func(context.Context, string) (ratelimit.Limit, error) { return limit, fails },
		}))
		sent := redistest.Count(c)
		fails = mine
		_, err := l.Allow(ctx, "u")
		require.ErrorIs(t, err, mine, name)
		require.ErrorIs(t, l.Reset(ctx, "u"), mine)
		fails = nil
		for _, limit = range []ratelimit.Limit{{Events: -2}, {Events: 1}, ratelimit.PerSecond(-1), {Events: 1, Per: 1}} {
			_, err = l.Peek(ctx, "u")
			require.ErrorContains(t, err, "LimitFor: ", name)
		}
		require.Zero(t, sent.Trips())
	}
}

// The cost of a call is known when the customer has another plan.
func TestRefundAfterAChangeOfPlan(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var p plan
		l := must(t)(algorithms["rule of bucket"](client(t, s), "x", ratelimit.PerMinute(7), p.options()))
		r := take(t, l, "u", 5)
		p.set(ratelimit.Monthly(100, nil))
		take(t, l, "u", 60)
		require.NoError(t, r.SetCost(ctx, 2))
		require.Equal(t, 40, peek(t, l, "u").Remaining)
	})
}

func TestRefundAfterAnotherPeriod(t *testing.T) {
	t.Parallel()
	for name, build := range algorithms {
		t.Run(name, func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				var p plan
				l := must(t)(build(client(t, s), "x", ratelimit.PerMinute(60), p.options()))
				redistest.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(34*time.Hour + 30*time.Minute)))
				r := take(t, l, "u", 5)
				p.set(ratelimit.PerHour(1000))
				take(t, l, "u", 600)
				before := peek(t, l, "u").Remaining
				require.NoError(t, r.SetCost(ctx, 2))
				require.InDelta(t, before, peek(t, l, "u").Remaining, 5)
			})
		})
	}
}

func TestObserveSeesAFailureOfLimitFor(t *testing.T) {
	t.Parallel()
	for name, build := range algorithms {
		var seen []ratelimit.Event
		l := must(t)(build(client(t, redistest.Mini(t)), "x", perDay(9), &ratelimit.Options{
			LimitFor: func(context.Context, string) (ratelimit.Limit, error) { return ratelimit.Limit{}, io.EOF },
			Observe:  func(_ context.Context, e ratelimit.Event) { seen = append(seen, e) },
		}))
		for _, call := range everyCall(l, "u") {
			require.ErrorIs(t, call(ctx), io.EOF)
		}
		require.Len(t, seen, 3, "%s: all but Peek and Reset", name)
		for _, e := range seen {
			require.ErrorIs(t, e.Err, io.EOF)
			require.Equal(t, "u", e.Key)
		}
	}
}
