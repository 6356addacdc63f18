package ratelimit_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

const hold = 100 * time.Millisecond

// A fleet makes limiters that share their counts, as those of several processes do.
type fleet struct {
	t     *testing.T
	c     *faulty
	build constructor
	limit ratelimit.Limit
}

// process returns a new limiter with Prefetch.
func (f fleet) process(opts ratelimit.Options) *ratelimit.Limiter {
	opts.Prefetch = hold
	return must(f.t)(f.build(f.c, "x", f.limit, &opts))
}

// counted returns how many events of the key "u" Redis has counted.
func (f fleet) counted() int {
	r := peek(f.t, f.process(ratelimit.Options{}), "u")
	return r.Limit - r.Remaining
}

// prefetching runs fn in virtual time for each algorithm that can prefetch.
func prefetching(t *testing.T, limit ratelimit.Limit, fn func(t *testing.T, f fleet)) {
	t.Helper()
	for name, build := range algorithms {
		if name == "sliding window" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFleet(t, build, limit, fn)
		})
	}
}

func inFleet(t *testing.T, build constructor, limit ratelimit.Limit, fn func(t *testing.T, f fleet)) {
	t.Helper()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		defer redistest.Sleep(time.Minute) // until the last refund has ended
		fn(t, fleet{t, newFaulty(t, s.Client(t, obeys)), build, limit})
	})
}

// warm makes 7 calls, so that the next makes the key hot and fetches 4 extra events.
func warm(t *testing.T, l *ratelimit.Limiter) {
	t.Helper()
	for range 7 {
		require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
	}
}

// stockUp makes 8 calls, after which l holds 4 events.
func stockUp(t *testing.T, l *ratelimit.Limiter) {
	t.Helper()
	warm(t, l)
	require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
}

// drain returns how many events are allowed before the first denial or error.
func drain(l *ratelimit.Limiter) (allowed int) {
	for {
		if r, _ := l.Allow(ctx, "u"); !r.Allowed {
			return allowed
		}
		allowed++
	}
}

// delayNext makes the next command that Redis will execute wait for d before it is sent.
func (c *faulty) delayNext(d time.Duration) {
	c.set(func(context.Context) error {
		c.heal()
		time.Sleep(d)
		return nil
	})
}

func TestPrefetchIsRefused(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Mini(t))
	for _, opts := range []ratelimit.Options{{Prefetch: -1}, {Prefetch: 100}, {Prefetch: time.Second + 1}, {Prefetch: hold, BlockFor: time.Minute}} {
		require.ErrorContains(t, second(ratelimit.NewTokenBucket(c, "x", perDay(1000), &opts)), "Options.Prefetch")
	}
	require.ErrorContains(t, second(ratelimit.NewSlidingWindow(c, "x", perDay(1000), &ratelimit.Options{Prefetch: hold})), "use NewSlidingCounter")
}

func TestPrefetchCountsWhatWasUsed(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		var seen []ratelimit.Source
		l := f.process(ratelimit.Options{Observe: func(_ context.Context, e ratelimit.Event) { seen = append(seen, e.Result.Source) }})
		stockUp(t, l)
		require.Equal(t, 988, peek(t, l, "u").Remaining, "held events count as used")
		a, b := take(t, l, "u", 1), take(t, l, "u", 2)
		require.Equal(t, 989, b.Remaining)
		waited, err := l.Wait(ctx, "u")
		require.NoError(t, err)
		require.Equal(t, 987, waited.Remaining)
		require.Equal(t, []ratelimit.Source{ratelimit.FromPrefetch, ratelimit.FromPrefetch, ratelimit.FromRedis}, seen[8:])
		require.NoError(t, a.Refund(ctx))
		require.NoError(t, b.SetCost(ctx, 5))
		redistest.Sleep(hold)
		require.Equal(t, 8+5+1, f.counted())
	})
}

func TestPrefetchLeavesColdKeysAndSmallLimitsAlone(t *testing.T) {
	t.Parallel()
	inFleet(t, algorithms["fixed window"], perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{})
		for i := range 20 {
			require.Equal(t, ratelimit.FromRedis, take(t, l.WithLimit(perDay(99)), "small", 1).Source)
			require.Equal(t, ratelimit.FromRedis, take(t, l, "costly", 11).Source)
			require.Equal(t, 99-i-1, peek(t, l.WithLimit(perDay(99)), "small").Remaining)
		}
		for i := range 3 {
			warm(t, l)
			require.Equal(t, 7*(i+1), f.counted())
			redistest.Sleep(hold)
		}
	})
}

func TestPrefetchWithholdsOnePercentForAMoment(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(200), func(t *testing.T, f fleet) {
		stockUp(t, f.process(ratelimit.Options{}))
		l := f.process(ratelimit.Options{})
		take(t, l, "u", 170)
		require.Equal(t, 200-8-170-2, drain(l))
		redistest.Sleep(hold)
		require.Equal(t, 2, drain(l))
	})
}

func TestPrefetchEndsWithTheWindow(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]ratelimit.Limit{
		"fixed window": ratelimit.Daily(1000, nil), "rules": ratelimit.Daily(1000, nil),
		"anchored window": perDay(1000), "sliding counter": perDay(1000),
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, algorithms[name], limit, func(t *testing.T, f fleet) {
				l := f.process(ratelimit.Options{})
				take(t, l, "u", 20) // Virtual time begins at midnight, and so does the anchored window.
				redistest.Sleep(24*time.Hour - hold/2)
				stockUp(t, l)
				redistest.Sleep(hold/2 - time.Millisecond)
				require.Equal(t, ratelimit.FromPrefetch, take(t, l, "u", 1).Source)
				f.c.delayNext(hold / 4) // The refund arrives after the first event of the next window.
				redistest.Sleep(time.Millisecond)
				require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
				take(t, l, "u", 50)
				redistest.Sleep(hold)
				if name == "sliding counter" {
					require.Equal(t, 51+28, f.counted(), "the last window's 29 events weigh a little less")
				} else {
					require.Equal(t, 51, f.counted())
				}
			})
		})
	}
}

func TestPrefetchReplacesARemainder(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{})
		stockUp(t, l)
		require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 5).Source)
		require.Equal(t, 8+5+10, f.counted(), "the 4 held events were refunded first")
		require.Equal(t, ratelimit.FromPrefetch, take(t, l, "u", 5).Source)
		redistest.Sleep(hold)
		require.Equal(t, 8+5+5, f.counted())
	})
}

func TestPrefetchWhenTheLimitChanges(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		var p plan
		l := f.process(*p.options())
		stockUp(t, l)
		raised := l.WithLimit(perDay(2000))
		if strings.Contains(t.Name(), "rule") { // Rules have no views.
			raised = l
			p.set(perDay(2000))
		}
		require.Equal(t, ratelimit.FromRedis, take(t, raised, "u", 1).Source)
		require.Equal(t, 9+4, f.counted(), "there is no second stock")
		p.set(perDay(50))
		require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
		redistest.Sleep(0)
		require.Equal(t, 40, peek(t, l, "u").Remaining, "4 events are more than 1% of 50")
	})
}

func TestPrefetchWithAnUnlimitedRule(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := must(t)(ratelimit.NewRules(client(t, s), "x", []ratelimit.Rule{
			{Name: "free", Limit: ratelimit.Unlimited}, {Name: "month", Limit: ratelimit.Monthly(300, nil)},
		}, &ratelimit.Options{Prefetch: hold}))
		stockUp(t, l)
		r := take(t, l, "u", 1)
		require.Equal(t, ratelimit.FromPrefetch, r.Source)
		require.Equal(t, []int{r.Rules[0].Limit, 291}, []int{r.Rules[0].Remaining, r.Rules[1].Remaining})
		require.Equal(t, 289, peek(t, l, "u").Remaining)
		redistest.Sleep(hold)
		require.Equal(t, 291, peek(t, l, "u").Remaining)
	})
}

func TestPrefetchAndReset(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(*testing.T, fleet, *ratelimit.Limiter){
		"with a stock": func(t *testing.T, _ fleet, l *ratelimit.Limiter) { stockUp(t, l) },
		"during a fetch": func(t *testing.T, f fleet, l *ratelimit.Limiter) {
			warm(t, l)
			f.c.delayNext(hold / 2)
			go func() { _, _ = l.Allow(ctx, "u") }()
			redistest.Sleep(0)
		},
		"during a refund": func(t *testing.T, f fleet, l *ratelimit.Limiter) {
			stockUp(t, l)
			f.c.delayNext(hold / 2)
			redistest.Sleep(hold)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, algorithms["fixed window"], perDay(1000), func(t *testing.T, f fleet) {
				l := f.process(ratelimit.Options{})
				before(t, f, l)
				require.NoError(t, l.Reset(ctx, "u"))
				require.Equal(t, 7, admit(t, l, 7))
				redistest.Sleep(2 * hold)
				require.Equal(t, 7, f.counted())
			})
		})
	}
}

func TestPrefetchOutlastsItsCaller(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{})
		warm(t, l)
		f.c.set(f.c.replyTime(hold / 2))
		hurried, cancel := context.WithTimeout(ctx, hold/10)
		defer cancel()
		began := time.Now()
		_, err := l.Allow(hurried, "u")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, ratelimit.ErrNoReply)
		require.Equal(t, hold/10, time.Since(began))
		f.c.heal()
		redistest.Sleep(hold / 2)
		require.Equal(t, ratelimit.FromPrefetch, take(t, l, "u", 1).Source)
		redistest.Sleep(hold)
		require.Equal(t, 9, f.counted())
	})
}

func TestPrefetchAfterALostReply(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{})
		warm(t, l)
		f.c.lose(1)
		require.ErrorIs(t, second(l.Allow(ctx, "u")), ratelimit.ErrNoReply)
		warm(t, l) // None of these is served by the lost events, and none fetches.
		require.Equal(t, 8+4+7, f.counted())
		redistest.Sleep(hold)
		take(t, l, "u", 1)
		require.Equal(t, ratelimit.FromPrefetch, take(t, l, "u", 1).Source)
	})
}

func TestPrefetchDuringAnOutage(t *testing.T) {
	log := redistest.CaptureLog(t)
	inFleet(t, algorithms["token bucket"], perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{OnFailure: ratelimit.FailClosed, Timeout: time.Second})
		other := f.process(ratelimit.Options{Timeout: time.Second})
		stockUp(t, l)
		stockUp(t, other)
		f.c.set(refuses)
		require.Equal(t, 4, drain(l))
		redistest.Sleep(2 * time.Second)
		f.c.heal()
		require.Equal(t, 24, f.counted())
	})
	require.Contains(t, strings.Join(log.Lines(), "\n"), "refund prefetched events")
}

func TestPrefetchPostponesTheDenialsOfAHotKey(t *testing.T) {
	t.Parallel()
	inFleet(t, algorithms["rule of bucket"], ratelimit.PerSecond(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{DenyCache: 10})
		take(t, l, "u", 980)
		require.Equal(t, 20, drain(l))
		r := take(t, l, "u", 1)
		require.Equal(t, ratelimit.FromDenyCache, r.Source)
		require.Equal(t, []time.Duration{hold / 2, hold / 2}, []time.Duration{r.RetryAfter, r.Rules[0].RetryAfter})
		require.Equal(t, time.Millisecond, take(t, f.process(ratelimit.Options{}), "u", 1).RetryAfter, "where the key is cold")
	})
}

func TestPrefetchRefundLiftsACachedDenial(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		l := f.process(ratelimit.Options{DenyCache: 10})
		stockUp(t, l)
		require.False(t, take(t, l, "u", 992).Allowed)
		redistest.Sleep(hold)
		require.True(t, take(t, l, "u", 992).Allowed)
	})
}

func TestPrefetchWithAllowAll(t *testing.T) {
	t.Parallel()
	prefetching(t, perDay(1000), func(t *testing.T, f fleet) {
		global, users := f.process(ratelimit.Options{}), must(t)(ratelimit.NewFixedWindow(f.c, "users", perDay(10), nil))
		for i := range 20 {
			r, err := ratelimit.AllowAll(ctx, global.ForN("u", 2), users.For("alice"))
			require.NoError(t, err)
			require.Equal(t, i < 10, r.Allowed)
		}
		redistest.Sleep(hold)
		require.Equal(t, 20, f.counted())
	})
}

// Goroutines of several processes use up a quota in real time. Once the refunds have arrived, exactly
// the limit has been allowed.
func TestPrefetchOnACluster(t *testing.T) {
	t.Parallel()
	c := redistest.OneNode(t).Client(t)
	for _, name := range []string{"fixed window", "token bucket", "rules"} {
		const limit = 400
		id := redistest.ID()
		var allowed atomic.Int64
		var all sync.WaitGroup
		var l *ratelimit.Limiter
		for range 2 {
			process := must(t)(algorithms[name](c, id, perCentury(limit), &ratelimit.Options{Prefetch: hold, DenyCache: 10}))
			for range 3 {
				all.Go(func() { allowed.Add(int64(drain(process))) })
			}
			l = process
		}
		all.Wait()
		redistest.Eventually(t, func() bool { return allowed.Add(int64(drain(l))) >= limit }, "the refunds of %s", name)
		require.EqualValues(t, limit, allowed.Load(), name)
		require.Zero(t, peek(t, l, "u").Remaining, name)
	}
}
