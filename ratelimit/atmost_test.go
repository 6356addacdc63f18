package ratelimit_test

import (
	"context"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// takeAtMost is AllowAtMost that must come to a decision, and allow want of n events.
func takeAtMost(t testing.TB, l *ratelimit.Limiter, key string, n, want int) ratelimit.Result {
	t.Helper()
	allowed, r, err := l.AllowAtMost(ctx, key, n)
	require.NoError(t, err)
	require.Equal(t, want, allowed, "%+v", r)
	require.Equal(t, want > 0, r.Allowed)
	consistent(t, r)
	return r
}

func TestAllowAtMostOnEveryClient(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for algorithm, build := range algorithms {
				l, key := must(t)(build(c, redistest.ID(), perCentury(10), nil)), redistest.ID()
				require.Equal(t, 4, takeAtMost(t, l, key, 6, 6).Remaining, algorithm)
				rest := takeAtMost(t, l, key, 6, 4)
				require.Zero(t, rest.Remaining, algorithm)
				require.NoError(t, takeAtMost(t, l, key, 6, 0).Refund(ctx), algorithm)

				require.NoError(t, rest.SetCost(ctx, 3), algorithm)
				require.Equal(t, 1, peek(t, l, key).Remaining, algorithm)
				require.NoError(t, rest.Refund(ctx), algorithm)
				require.Equal(t, 4, peek(t, l, key).Remaining, "%s: the refund is of the allowed number", algorithm)
			}
		})
	}
}

func TestAllowAtMostMakesOneDecisionOrTwo(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		var lookups int
		var observed []ratelimit.Event
		l := must(t)(build(c, "x", perDay(1), &ratelimit.Options{
			LimitFor: func(context.Context, string) (ratelimit.Limit, error) { lookups++; return perDay(10), nil },
			Observe:  func(_ context.Context, e ratelimit.Event) { observed = append(observed, e) },
		}))
		take(t, l, "other", 1) // loads the script
		lookupsOfAllow, sent := lookups, redistest.Count(c)
		for _, step := range []struct {
			key              string
			n, allowed, sent int
		}{
			{"u", 6, 6, 1}, {"u", 6, 4, 2}, {"u", 6, 0, 2}, {"u", 1, 0, 1}, {"v", math.MaxInt, 10, 1},
		} {
			lookups, observed = 0, nil
			sent.Reset()
			r := takeAtMost(t, l, step.key, step.n, step.allowed)
			require.Equal(t, step.sent, sent.Trips(), "%+v", step)
			require.Equal(t, lookupsOfAllow, lookups)
			require.Equal(t, []ratelimit.Event{{Name: "x", Key: step.key, Result: r}}, observed)
		}
		require.Equal(t, take(t, l, "u", 1), takeAtMost(t, l, "u", 6, 0), "0 is a denied Allow")
	})
}

// Before each of the later decisions, another process takes some events.
func TestAllowAtMostInARace(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		for _, test := range []struct {
			taken   []int // before each decision
			allowed int
		}{
			{[]int{10, 2, 0}, 4},    // half of the 8 that remain
			{[]int{10, 2, 5, 0}, 1}, // although 3 remain
			{[]int{10, 2, 5, 3}, 0},
			{[]int{10, 10, 0}, 0},
		} {
			c, key := client(t, s), redistest.ID()
			l, rival := must(t)(build(c, "x", perDay(20), nil)), must(t)(build(client(t, s), "x", perDay(20), nil))
			take(t, l, "other", 1) // loads the script
			decisions, used := 0, test.allowed
			c.AddHook(redistest.AroundCommand(func(_ redis.Cmder, send func() error) error {
				if decisions < len(test.taken) && test.taken[decisions] > 0 {
					used += test.taken[decisions]
					_, err := rival.AllowN(ctx, key, test.taken[decisions])
					if err != nil {
						return err
					}
				}
				decisions++
				return send()
			}))
			takeAtMost(t, l, key, 15, test.allowed)
			// A fixed window takes more commands to find that another process has filled it.
			if test.allowed > 0 || !strings.Contains(t.Name(), "fixed_window") {
				require.Equal(t, len(test.taken), decisions, "%v", test)
			}
			require.Equal(t, 20-used, peek(t, rival, key).Remaining, "%v", test)
		}
	})
}

func TestConcurrentAllowAtMostTakesExactlyTheLimit(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l, key := must(t)(build(client(t, s), "x", perCentury(100), nil)), redistest.ID()
		var total atomic.Int64
		var wg sync.WaitGroup
		for n := range 8 {
			wg.Go(func() {
				for {
					allowed, _, err := l.AllowAtMost(ctx, key, 7+n)
					if err != nil {
						t.Error(err)
					}
					if allowed == 0 {
						return
					}
					total.Add(int64(allowed))
				}
			})
		}
		wg.Wait()
		require.EqualValues(t, 100, total.Load())
	})
}

func TestAllowAtMostAtTheEdges(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		sent := redistest.Count(c)
		l := must(t)(build(c, "x", perDay(10), nil))
		canceled, cancel := context.WithCancel(ctx)
		cancel()
		for _, bad := range []struct {
			ctx     context.Context
			limiter *ratelimit.Limiter
			key     string
			n       int
			want    string
		}{
			{ctx, l, "u", 0, "is 0, must be at least 1"},
			{ctx, l, "u", -1, "is -1, must be at least 1"},
			{ctx, l, "", 5, "the key is empty"},
			{ctx, nil, "u", 5, "does not come from a constructor"},
			{canceled, l, "u", 5, "context canceled"},
		} {
			allowed, r, err := bad.limiter.AllowAtMost(bad.ctx, bad.key, bad.n)
			require.ErrorContains(t, err, bad.want)
			require.Zero(t, allowed)
			require.Zero(t, r)
		}
		takeAtMost(t, must(t)(build(c, "x", ratelimit.Unlimited, nil)), "u", math.MaxInt, math.MaxInt)
		require.Equal(t, ratelimit.Never, takeAtMost(t, must(t)(build(c, "x", perDay(0), nil)), "u", 5, 0).RetryAfter)
		require.Zero(t, sent.Trips())
	})
}

func TestAllowAtMostStopsAtTheSmallestBound(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Real(t))
	bucket := must(t)(algorithms["token bucket"](c, redistest.ID(), withBurst(perCentury(100), 7), nil))
	takeAtMost(t, bucket, "u", 60, 7)

	several := must(t)(ratelimit.NewRules(c, redistest.ID(), []ratelimit.Rule{
		{Name: "any", Limit: ratelimit.Unlimited}, {Name: "wide", Limit: perCentury(50)}, {Name: "narrow", Limit: perCentury(9)},
	}, &ratelimit.Options{Timeout: time.Minute}))
	take(t, several, "u", 4)
	require.Equal(t, 41, takeAtMost(t, several, "u", 60, 5).Rules[1].Remaining, "the denied request counts in no rule")

	log := must(t)(algorithms["sliding window"](c, redistest.ID(), perCentury(10_050), nil))
	takeAtMost(t, log, "u", 20_000, 10_000)
	takeAtMost(t, log, "u", 20_000, 50)
}

func TestAllowAtMostBlocksOnlyAfterAllowingNothing(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		const block = 72 * time.Hour
		l := must(t)(build(client(t, s), "x", perDay(10), &ratelimit.Options{BlockFor: block}))
		take(t, l, "u", 6)
		require.NoError(t, takeAtMost(t, l, "u", 6, 4).Refund(ctx))
		last := takeAtMost(t, l, "u", 6, 4)

		require.Equal(t, block, takeAtMost(t, l, "u", 6, 0).RetryAfter)
		require.NoError(t, last.Refund(ctx))
		time.Sleep(time.Hour)
		require.Equal(t, block-time.Hour, takeAtMost(t, l, "u", 2, 0).RetryAfter, "the block holds although there is room, and is not extended")
	})
}

func TestAllowAtMostCachesOnlyADenialOfEverything(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l, other := must(t)(build(c, "x", perDay(10), &ratelimit.Options{DenyCache: 10})), must(t)(build(client(t, s), "x", perDay(10), nil))
		take(t, l, "u", 6)
		require.False(t, take(t, l, "u", 6).Allowed)
		takeAtMost(t, l, "u", 6, 4) // The cached denial of six events does not apply.
		require.Zero(t, ratelimit.Remembered(l))

		require.Equal(t, ratelimit.FromRedis, takeAtMost(t, l, "u", 6, 0).Source)
		sent := redistest.Count(c)
		require.Equal(t, ratelimit.FromDenyCache, takeAtMost(t, l, "u", 9, 0).Source)
		require.Equal(t, ratelimit.FromDenyCache, take(t, l, "u", 1).Source)
		require.Zero(t, sent.Trips())

		time.Sleep(time.Second)
		takeAtMost(t, l, "u", 6, 0)
		require.Equal(t, 1, sent.Trips(), "one decision revalidates the denial")

		require.NoError(t, other.Reset(ctx, "u"))
		take(t, other, "u", 9)
		time.Sleep(time.Second)
		takeAtMost(t, l, "u", 6, 1) // The revalidation finds room, which lifts the denial.
	})
}

func TestAllowAtMostWithPrefetch(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{DenyCache: 10})
		stockUp(t, l)
		fromStock := takeAtMost(t, l, "u", 3, 3)
		require.Equal(t, ratelimit.FromPrefetch, fromStock.Source)
		require.NoError(t, fromStock.Refund(ctx))

		takeAtMost(t, l, "u", 1000, 991) // all but the 8 that were used, and the one that the process holds
		require.Equal(t, ratelimit.FromPrefetch, takeAtMost(t, l, "u", 1000, 1).Source)
		takeAtMost(t, l, "u", 1000, 0)
		redistest.Sleep(2 * hold)
		require.Equal(t, 1000, f.counted())
	})
}

func TestAllowAtMostWhileRedisIsDown(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		for policy, want := range map[ratelimit.FailurePolicy][]int{
			ratelimit.FailOpen: {6, 10, 10}, ratelimit.FailClosed: {0, 0, 0}, ratelimit.FailLocal: {6, 4, 0},
		} {
			c := newFaulty(t, client(t, s))
			var observed []ratelimit.Event
			l := must(t)(build(c, "x", perDay(10), &ratelimit.Options{
				OnFailure: policy, Observe: func(_ context.Context, e ratelimit.Event) { observed = append(observed, e) },
			}))
			take(t, l, "other", 1)
			sent := 0
			c.set(func(context.Context) error { sent++; return reply("NOPERM this user has no permissions") })
			var results []ratelimit.Result
			for i, n := range []int{6, 60, 60} {
				sent, observed = 0, nil
				results = append(results, takeAtMost(t, l, "u", n, want[i]))
				require.Equal(t, ratelimit.FromFailurePolicy, results[i].Source)
				require.Equal(t, 1, sent, "policy %d", policy)
				require.Len(t, observed, 1)
				require.ErrorContains(t, observed[0].Err, "NOPERM")
			}
			if policy == ratelimit.FailLocal {
				require.NoError(t, results[1].Refund(ctx))
				takeAtMost(t, l, "u", 60, 4)
			}
		}
	})
}

// Redis counts the 4 events that fit, but that reply is lost.
func TestAllowAtMostAfterALostReply(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		for policy, want := range map[ratelimit.FailurePolicy]int{
			ratelimit.FailWithError: 0, ratelimit.FailOpen: 4, ratelimit.FailClosed: 0, ratelimit.FailLocal: 4,
		} {
			c, key := newFaulty(t, client(t, s)), redistest.ID()
			l := must(t)(build(c, "x", perDay(10), &ratelimit.Options{OnFailure: policy, Timeout: time.Second}))
			take(t, l, key, 6)
			sent := 0
			c.set(func(context.Context) error {
				if sent++; sent == 2 {
					c.lose(math.MaxInt32) // A sliding window repeats its request.
				}
				return nil
			})
			allowed, _, err := l.AllowAtMost(ctx, key, 6)
			require.Equal(t, want, allowed, "policy %d", policy)
			if policy == ratelimit.FailWithError {
				require.ErrorIs(t, err, ratelimit.ErrNoReply)
			} else {
				require.NoError(t, err)
			}
			if !strings.Contains(t.Name(), "sliding_window") {
				require.Equal(t, 2, sent, "policy %d", policy)
			}
			require.Zero(t, peek(t, must(t)(build(c.Client, "x", perDay(10), nil)), key).Remaining)
		}
	})
}

// Redis reports a block, and fails from then on.
func TestAllowAtMostOfABlockedKeyStopsAtAFailure(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := newFaulty(t, client(t, s))
		l := must(t)(build(c, "x", perDay(10), &ratelimit.Options{BlockFor: time.Hour, OnFailure: ratelimit.FailClosed}))
		takeAtMost(t, l, "u", 10, 10)
		takeAtMost(t, l, "u", 6, 0)
		sent := 0
		c.set(func(context.Context) error {
			if sent++; sent == 1 {
				return nil
			}
			return reply("NOPERM this user has no permissions")
		})
		takeAtMost(t, l, "u", 6, 0)
		require.Equal(t, 2, sent)
	})
}
