package ratelimit_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// anchored runs fn with an anchored window of 3 a minute, in Redis and in the local fallback. It begins
// at ten to the minute, so that an aligned window would end too early.
func anchored(t *testing.T, fn func(t *testing.T, l *ratelimit.Limiter)) {
	t.Parallel()
	for name, failure := range map[string]string{"redis": "", "local": "OOM no memory"} {
		t.Run(name, func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				s.Mini.SetError(failure)
				time.Sleep(50 * time.Second)
				fn(t, must(t)(ratelimit.NewAnchoredWindow(client(t, s), "x", ratelimit.PerMinute(3), &ratelimit.Options{OnFailure: ratelimit.FailLocal})))
			})
		})
	}
}

func TestAnchoredWindowBeginsAtTheFirstCountedEvent(t *testing.T) {
	anchored(t, func(t *testing.T, l *ratelimit.Limiter) {
		require.Zero(t, peek(t, l, "u").ResetAfter)
		require.False(t, take(t, l, "u", 4).Allowed)
		time.Sleep(5 * time.Second)
		require.Equal(t, time.Minute, take(t, l, "u", 1).ResetAfter, "neither Peek nor the denial has started it")
		time.Sleep(20 * time.Second)
		require.Equal(t, 2, admit(t, l, 5))
		require.Equal(t, time.Minute, take(t, l, "v", 1).ResetAfter, "each key has its own")
		require.Equal(t, 40*time.Second, take(t, l, "u", 1).RetryAfter, "nothing has prolonged it")
		allowedAfter(t, l, 40*time.Second)
		require.Equal(t, 2, admit(t, l, 5), "nothing carries over")
		time.Sleep(100 * time.Second)
		require.Equal(t, time.Minute, take(t, l, "u", 1).ResetAfter, "after a pause, it is not aligned to the last one")
	})
}

func TestCorrectionsStayInTheirAnchoredWindow(t *testing.T) {
	anchored(t, func(t *testing.T, l *ratelimit.Limiter) {
		first := take(t, l, "u", 1)
		time.Sleep(20 * time.Second)
		later := take(t, l, "u", 1)
		require.NoError(t, first.Refund(ctx))
		require.NoError(t, later.SetCost(ctx, 30))
		allowedAfter(t, l, 40*time.Second)
		require.NoError(t, later.Refund(ctx))
		require.NoError(t, first.SetCost(ctx, 2))
		require.Equal(t, 2, peek(t, l, "u").Remaining)
	})
}

func TestDenialOfAllowAllStartsNoAnchoredWindow(t *testing.T) {
	anchored(t, func(t *testing.T, l *ratelimit.Limiter) {
		r, err := ratelimit.AllowAll(ctx, l.For("u"), l.ForN("v", 4))
		require.NoError(t, err)
		require.False(t, r.Allowed)
		time.Sleep(20 * time.Second)
		require.Equal(t, time.Minute, take(t, l, "u", 1).ResetAfter)
	})
}

func TestWaitFillsEachAnchoredWindowInOrder(t *testing.T) {
	anchored(t, func(t *testing.T, l *ratelimit.Limiter) {
		began := time.Now()
		var waits []*waitCall
		for _, cost := range []int{2, 2, 1, 3, 1, 1, 1, 1} {
			waits = append(waits, startWait(l, "u", cost))
		}
		require.Equal(t, 1, peek(t, l, "u").Remaining, "nobody overtakes, and nothing is reserved")
		soon, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		require.ErrorIs(t, second(l.WaitN(soon, "u", 2)), ratelimit.ErrLimited)
		require.Equal(t, began, time.Now(), "at once")
		for i, minutes := range []time.Duration{0, 1, 1, 2, 3, 3, 3, 4} {
			require.Equal(t, began.Add(minutes*time.Minute), waits[i].served(t), "waiter %d", i)
		}
	})
}

// Several waiters ask at once to keep up, but those at the end of a window must not overtake each other.
func TestWaitersOfADistantAnchoredWindowKeepPaceAndOrder(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const limit = 40
		c, random := newFaulty(t, client(t, s)), rand.New(rand.NewPCG(1, 2))
		l := must(t)(algorithms["anchored window"](c, "x", ratelimit.PerSecond(limit), nil))
		take(t, l, "u", limit)
		began, waits := time.Now(), startWaits(t, l, 3*limit)
		var mu sync.Mutex
		c.set(func(ctx context.Context) error {
			mu.Lock()
			delay := time.Duration(40+random.IntN(20)) * time.Millisecond
			mu.Unlock()
			return c.replyTime(delay)(ctx)
		})
		var latest time.Time // of the windows before
		for window := range slices.Chunk(waits, limit) {
			var times []time.Time
			for _, w := range window {
				times = append(times, w.served(t))
			}
			require.True(t, slices.MinFunc(times, time.Time.Compare).After(latest))
			latest = slices.MaxFunc(times, time.Time.Compare)
		}
		require.Less(t, latest.Sub(began), 5*time.Second, "one at a time would take 7s")
	})
}

func TestAnchoredWindowWritesTheDocumentedValue(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, began := client(t, s), time.Now()
		l := must(t)(ratelimit.NewAnchoredWindow(c, "x", ratelimit.PerMinute(5), nil))
		take(t, l, "u", 1)
		time.Sleep(20 * time.Second)
		take(t, l, "u", 2)
		require.Equal(t, fmt.Sprint(began.UnixMicro(), " 3 0 00467"), c.Get(ctx, "ratelimit:x:u").Val())
		require.Equal(t, 40*time.Second, c.PTTL(ctx, "ratelimit:x:u").Val())
	})
}

func TestAnchoredWindowRefusesCalendarsAndBursts(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Mini(t))
	l := must(t)(ratelimit.NewAnchoredWindow(c, "x", perDay(5), nil))
	for limit, want := range map[ratelimit.Limit]string{
		ratelimit.Daily(5, nil): "no calendar limits; use NewFixedWindow", withBurst(perDay(5), 9): "only a token bucket has a burst",
	} {
		require.ErrorContains(t, second(ratelimit.NewAnchoredWindow(c, "x", limit, nil)), want)
		require.ErrorContains(t, second(l.WithLimit(limit).Allow(ctx, "u")), want)
	}
	rule := ratelimit.Rule{Name: "a", Limit: perDay(5), Algorithm: ratelimit.FixedWindow + 1}
	require.ErrorContains(t, second(ratelimit.NewRules(c, "x", []ratelimit.Rule{rule}, nil)), "must be SlidingCounter, TokenBucket or FixedWindow")
}
