package ratelimit_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// withPlans runs fn for every kind of limiter, in Redis and in the local fallback.
func withPlans(t *testing.T, fn func(t *testing.T, l *ratelimit.Limiter, p *plan)) {
	t.Parallel()
	for name, failure := range map[string]string{"redis": "", "local": "OOM no memory"} {
		t.Run(name, func(t *testing.T) {
			everyKind(t, func(t *testing.T, s *redistest.Server, build constructor) {
				var p plan
				opts := p.options()
				opts.DenyCache, opts.Observe = 10, func(context.Context, ratelimit.Event) {}
				if s.Mini.SetError(failure); failure != "" {
					opts.OnFailure = ratelimit.FailLocal
				}
				time.Sleep(time.Second)
				fn(t, must(t)(build(client(t, s), "x", perDay(10), opts)), &p)
			})
		})
	}
}

// allowedAfter checks that an event is allowed after wait, and no sooner.
func allowedAfter(t *testing.T, l *ratelimit.Limiter, wait time.Duration) {
	t.Helper()
	time.Sleep(wait - time.Microsecond)
	require.Zero(t, admit(t, l, 1), "before RetryAfter")
	time.Sleep(time.Microsecond)
	require.Equal(t, 1, admit(t, l, 1), "after RetryAfter")
}

func TestUpgradeKeepsWhatWasUsed(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		early := take(t, l, "u", 10)
		require.NoError(t, early.SetCost(ctx, 30))
		require.Zero(t, admit(t, l, 1))
		p.set(perDay(1000))
		require.Equal(t, 970, peek(t, l, "u").Remaining)
		require.Equal(t, 870, take(t, l, "u", 100).Remaining)
		require.NoError(t, early.Refund(ctx))
		require.Equal(t, 900, peek(t, l, "u").Remaining)
	})
}

func TestDowngradeBlocksForAtMostAPeriod(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		p.set(perDay(300))
		take(t, l, "u", 200)
		p.set(perDay(10))
		r := take(t, l, "u", 1)
		require.False(t, r.Allowed)
		require.LessOrEqual(t, r.RetryAfter, 24*time.Hour)
		p.set(perDay(300))
		require.Equal(t, 100, peek(t, l, "u").Remaining, "the denial has forgiven nothing")
		p.set(perDay(10))
		allowedAfter(t, l, r.RetryAfter)
	})
}

func TestWaitAfterADowngrade(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		p.set(ratelimit.PerMinute(100))
		take(t, l, "u", 50)
		p.set(ratelimit.PerMinute(2))
		due := time.Now().Add(peek(t, l, "u").RetryAfter)
		require.NoError(t, second(l.Wait(ctx, "u")))
		require.Equal(t, due, time.Now())
	})
}

func TestDowngradeOfALargeBurst(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		if !strings.Contains(t.Name(), "bucket") {
			return
		}
		p.set(withBurst(ratelimit.PerHour(10), 100))
		take(t, l, "u", 90)
		p.set(ratelimit.PerHour(10))
		require.Equal(t, time.Hour, take(t, l, "u", 1).RetryAfter)
		p.set(withBurst(ratelimit.PerHour(20), 100))
		require.Equal(t, 10, peek(t, l, "u").Remaining)
		p.set(ratelimit.PerHour(10))
		allowedAfter(t, l, time.Hour)
	})
}

func TestTwoLimitsSideBySide(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		allowed := 0
		for range 7 {
			for _, limit := range []ratelimit.Limit{ratelimit.PerMinute(3), perDay(2), perDay(5)} {
				p.set(limit)
				allowed += admit(t, l, 1)
			}
		}
		require.Equal(t, 3+5, allowed)
		time.Sleep(5 * time.Minute)
		require.Zero(t, admit(t, l, 1), "the day outlasts the key of the minute")
		p.set(ratelimit.PerMinute(3))
		require.Equal(t, 3, admit(t, l, 4))
	})
}

// The prefix with a lone brace puts sibling keys into other slots, so the cluster refuses them as it
// does while a slot moves.
func TestAlgorithmsShareAName(t *testing.T) {
	t.Parallel()
	c := redistest.OneNode(t).Client(t, func(o *redis.ClusterOptions) { o.ReadTimeout = time.Minute })
	for _, name := range []string{"x", "x{"} {
		for from, old := range algorithms {
			for to, next := range algorithms {
				if from == to {
					continue
				}
				name, pair := name+redistest.ID(), from+" to "+to
				a, b := must(t)(old(c, name, perCentury(3), nil)), must(t)(next(c, name, perCentury(4), nil))
				take(t, a, "u", 2)
				require.NoError(t, take(t, b, "u", 3).SetCost(ctx, 2), pair)
				require.Equal(t, 2, admit(t, b, 3), pair)
				require.Equal(t, 1, admit(t, a, 2), pair)
				require.NoError(t, b.Reset(ctx, "u"), pair)
				require.Equal(t, 4, peek(t, b, "u").Remaining, pair)
			}
		}
	}
}

func TestUntaggedState(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, now := client(t, s), time.Now().UnixMicro()
		hour := time.Hour.Microseconds()
		for state, remaining := range map[string]struct{ bucket, counter int }{
			fmt.Sprint(now + hour/2): {5, 10}, fmt.Sprint(now+2*hour, 0, now): {0, 10}, fmt.Sprint(now/hour*hour, 4, 0): {10, 6},
		} {
			require.NoError(t, c.Set(ctx, "ratelimit:x:u", state, time.Hour).Err())
			require.Equal(t, remaining.bucket, peek(t, must(t)(ratelimit.NewTokenBucket(c, "x", ratelimit.PerHour(10), nil)), "u").Remaining, state)
			require.Equal(t, remaining.counter, peek(t, must(t)(ratelimit.NewSlidingCounter(c, "x", ratelimit.PerHour(10), nil)), "u").Remaining, state)
		}
	})
}

// A refund has made the debt small again, but the bucket still is the larger one, and keeps its rate.
func TestDowngradeAfterARefundedOverdraft(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		if !strings.Contains(t.Name(), "bucket") {
			return
		}
		p.set(withBurst(ratelimit.PerHour(10), 20))
		r := take(t, l, "u", 1)
		require.NoError(t, r.SetCost(ctx, 21))
		require.NoError(t, r.SetCost(ctx, 10))
		p.set(withBurst(ratelimit.PerHour(20), 10))
		require.Equal(t, 6*time.Minute, take(t, l, "u", 1).RetryAfter)
	})
}
