package ratelimit_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// spend makes calls with an estimate of 1 until one is denied, and returns their true cost. Each is
// corrected after lag more calls.
func spend(t *testing.T, l *ratelimit.Limiter, key string, cost, lag int) (spent int) {
	t.Helper()
	var results []ratelimit.Result
	for {
		r := take(t, l, key, 1)
		if !r.Allowed {
			return len(results) * cost
		}
		results = append(results, r)
		if i := len(results) - 1 - lag; i >= 0 {
			require.NoError(t, results[i].SetCost(ctx, cost))
		}
	}
}

// With a lag, corrections meet a newer stock than that of their event, or none.
func TestPrefetchExceedsTheLimitByOnePercentWithCorrections(t *testing.T) {
	t.Parallel()
	const limit = 1000
	prefetching(t, perDay(limit), func(t *testing.T, f fleet) {
		for _, tc := range []struct{ cost, lag int }{{9, 0}, {9, 13}, {100, 0}, {100, 13}} {
			exact := spend(t, must(t)(f.build(f.c, "x", f.limit, nil)), redistest.ID(), tc.cost, tc.lag)
			spent := spend(t, f.process(ratelimit.Options{}), redistest.ID(), tc.cost, tc.lag)
			require.InDelta(t, exact, spent, limit/100, "%+v", tc)
		}
	})
}

// Another process uses up the limit while this one holds 1% of it.
func TestPrefetchedEventsCostOnePercentAfterCorrections(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l, other := f.process(ratelimit.Options{}), f.process(ratelimit.Options{})
		for range 8 {
			take(t, l, "u", 2)
		}
		require.Equal(t, 16+8, f.counted())
		require.True(t, take(t, other, "u", 1000-24).Allowed)
		spent := 0
		for r := take(t, l, "u", 1); r.Source == ratelimit.FromPrefetch; r = take(t, l, "u", 1) {
			require.NoError(t, r.SetCost(ctx, 5))
			spent += 5
		}
		require.Equal(t, 10, spent)
	})
}

// In each order, Redis counts the stock first, and then the correction that fills the limit.
func TestPrefetchHeedsACorrectionThatCrossesTheFetch(t *testing.T) {
	t.Parallel()
	for name, cross := range map[string]func(f fleet, fetch, correct func()){
		"the correction is slow": func(f fleet, fetch, correct func()) {
			f.c.delayNext(hold / 2)
			go correct()
			redistest.Sleep(0)
			fetch()
		},
		"the reply to the fetch is slow": func(f fleet, fetch, correct func()) {
			isFirst := make(chan struct{}, 1)
			isFirst <- struct{}{}
			f.c.AddHook(redistest.OnCommand(f.t, "evalsha", func(_ redis.Cmder, send func() error) error {
				select {
				case <-isFirst:
					defer time.Sleep(hold / 2)
				default:
				}
				return send()
			}))
			go fetch()
			redistest.Sleep(0)
			correct()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
				l := f.process(ratelimit.Options{})
				early := take(t, l, "u", 1)
				require.Equal(t, 6, admit(t, l, 6))
				cross(f, func() { _, _ = l.Allow(ctx, "u") }, func() { _ = early.SetCost(ctx, 1000) })
				redistest.Sleep(hold / 2)
				require.Zero(t, drain(l))
			})
		})
	}
}

func TestPrefetchPausesAfterALargeCorrectionWithoutAStock(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{})
		stockUp(t, l)
		require.Equal(t, 3, admit(t, l, 3))
		require.NoError(t, take(t, l, "u", 1).SetCost(ctx, 101), "the last event of the stock")
		warm(t, l)
		require.Equal(t, 12+100+7, f.counted(), "nothing is held")
		redistest.Sleep(hold)
		take(t, l, "u", 1)
		require.Equal(t, ratelimit.FromPrefetch, take(t, l, "u", 1).Source)
	})
}

func TestPrefetchGoesOnWithSmallCorrections(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l, prefetched := f.process(ratelimit.Options{}), 0
		stockUp(t, l)
		for range 60 {
			r := take(t, l, "u", 1)
			if r.Source == ratelimit.FromPrefetch {
				prefetched++
			}
			require.NoError(t, r.SetCost(ctx, 2))
		}
		require.GreaterOrEqual(t, prefetched, 45)
		redistest.Sleep(hold)
		require.Equal(t, 8+2*60, f.counted())
	})
}
