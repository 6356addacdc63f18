package ratelimit_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestDenyCacheSavesRoundTrips(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		var p plan
		opts := p.options()
		opts.DenyCache = 100
		c := client(t, s)
		l := must(t)(build(c, "x", ratelimit.PerHour(900), opts))
		take(t, l, "u", 900)
		first := take(t, l, "u", 3)
		require.False(t, first.Allowed)
		sent := redistest.Count(c)
		for i := range 100 {
			r := take(t, l, "u", 3)
			require.Equal(t, ratelimit.FromDenyCache, r.Source)
			require.Equal(t, first.RetryAfter-time.Duration(i)*time.Millisecond, r.RetryAfter, "the time passes")
			redistest.Sleep(time.Millisecond)
		}
		require.Zero(t, sent.Trips())

		trips := func(why string, want bool, call func()) {
			t.Helper()
			sent.Reset()
			call()
			require.Equal(t, want, sent.Trips() > 0, why)
		}
		trips("another cost", true, func() { take(t, l, "u", 2) })
		trips("the first cost again, which the other has replaced", true, func() { take(t, l, "u", 3) })
		trips("remembered", false, func() { take(t, l, "u", 3) })
		trips("Peek", true, func() { peek(t, l, "u") })
		p.set(ratelimit.PerHour(901))
		trips("another limit", true, func() { take(t, l, "u", 3) })
		p.set(ratelimit.Limit{})
		take(t, l, "u", 3)
		redistest.Sleep(1001 * time.Millisecond)
		trips("after a second", true, func() { take(t, l, "u", 3) })
		require.NoError(t, l.Reset(ctx, "u"))
		r := take(t, l, "u", 3)
		require.True(t, r.Allowed, "its own Reset shows at once")
		require.True(t, take(t, l, "u", 895).Allowed)
		require.False(t, take(t, l, "u", 3).Allowed)
		require.NoError(t, r.Refund(ctx))
		require.True(t, take(t, l, "u", 3).Allowed, "and so does its own Refund")
	})
}

// When a denial is a second old, one call asks Redis again, and the others are denied from memory
// until it has a reply.
func TestDenyCacheIsConfirmedByOneCall(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", ratelimit.PerHour(5), &ratelimit.Options{DenyCache: 100}))
		other := must(t)(build(client(t, s), "x", ratelimit.PerHour(5), nil))
		take(t, l, "u", 5)
		take(t, l, "u", 1)
		take(t, l, "u", 1)
		sent := redistest.Count(c)
		flood := func() (allowed int64) {
			redistest.Sleep(1001 * time.Millisecond)
			sent.Reset()
			var passed atomic.Int64
			var wg sync.WaitGroup
			for range 32 {
				wg.Go(func() {
					if r, err := l.Allow(ctx, "u"); err != nil {
						t.Error(err)
					} else if r.Allowed {
						passed.Add(1)
					}
				})
			}
			wg.Wait()
			return passed.Load()
		}
		for range 3 {
			require.Zero(t, flood())
			require.Equal(t, 1, sent.Trips())
		}
		require.NoError(t, other.Reset(ctx, "u"))
		require.NotZero(t, flood(), "a Reset of another process shows")
		for range 4 {
			take(t, l, "u", 1)
		}
		require.Zero(t, peek(t, other, "u").Remaining)
	})
}

// Events that Redis would allow are not denied from memory.
func TestDenyCacheEndsWithRetryAfter(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.Limit{Events: 4, Per: 400 * time.Millisecond}, &ratelimit.Options{DenyCache: 1}))
		for range 5 {
			r := take(t, l, "u", 1)
			for r.Allowed {
				r = take(t, l, "u", 1)
			}
			redistest.Sleep(r.RetryAfter - time.Microsecond)
			require.False(t, take(t, l, "u", 1).Allowed)
			redistest.Sleep(time.Microsecond)
			require.True(t, take(t, l, "u", 1).Allowed)
		}
	})
}

func TestDenyCacheIsBounded(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3, 100} {
		l := must(t)(algorithms["token bucket"](client(t, redistest.Mini(t)), "x", perDay(1), &ratelimit.Options{DenyCache: size}))
		var wg sync.WaitGroup
		for g := range 4 {
			wg.Go(func() {
				for i := range 30 {
					for range 2 {
						if _, err := l.Allow(ctx, fmt.Sprint(g, "-", i)); err != nil {
							t.Error(err)
						}
					}
				}
			})
		}
		wg.Wait()
		require.LessOrEqual(t, ratelimit.Remembered(l), size)
		require.NotZero(t, ratelimit.Remembered(l))
	}
}

// A denial that was under way during a Reset or Refund of this process is not remembered: it may be
// older.
func TestDenyCacheForgetsWhatIsUnderWay(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", ratelimit.PerHour(5), &ratelimit.Options{DenyCache: 100}))
		var during func()
		c.AddHook(afterReply(func() {
			if do := during; do != nil {
				during = nil
				do()
			}
		}))
		for name, give := range map[string]func(ratelimit.Result) error{
			"reset":  func(ratelimit.Result) error { return l.Reset(ctx, "u") },
			"refund": func(r ratelimit.Result) error { return r.Refund(ctx) },
		} {
			require.NoError(t, l.Reset(ctx, "u"))
			r := take(t, l, "u", 5)
			take(t, l, redistest.ID(), 1)
			fire := redistest.MustFire(t)
			during = func() { fire(); require.NoError(t, give(r)) }
			take(t, l, "u", 1)
			require.True(t, take(t, l, "u", 1).Allowed, name)
		}
	})
}

// afterReply does something when a reply has arrived, and before the caller sees it.
func afterReply(do func()) redistest.Fault {
	return func(_ redis.Cmder, send func() error) error {
		defer do()
		return send()
	}
}

// A caller may change its Result.
func TestDenyCacheSharesNoRules(t *testing.T) {
	t.Parallel()
	l := must(t)(algorithms["rules"](client(t, redistest.Mini(t)), "x", perDay(1), &ratelimit.Options{DenyCache: 10}))
	take(t, l, "u", 1)
	take(t, l, "u", 1).Rules[0].Name = "mine"
	require.Equal(t, "a", take(t, l, "u", 1).Rules[0].Name)
	take(t, l, "u", 1).Rules[0].Name = "mine"
	require.Equal(t, "a", take(t, l, "u", 1).Rules[0].Name)
}

func TestDenyCacheHoldsAsManyKeysAsItsSize(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 10, 100} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			l := must(t)(ratelimit.NewTokenBucket(client(t, s), "x", perDay(1), &ratelimit.Options{DenyCache: size}))
			for _, want := range []ratelimit.Source{ratelimit.FromRedis, ratelimit.FromDenyCache} {
				for key := range size {
					require.Equal(t, want, take(t, l, fmt.Sprint(key), 2).Source, "key %d of %d", key, size)
				}
			}
			take(t, l, "newest", 2)
			require.Equal(t, ratelimit.FromDenyCache, take(t, l, "newest", 2).Source)
			require.Equal(t, size, ratelimit.Remembered(l))
		})
	}
}

func TestDenyCacheEvictsExpiredDenialsFirst(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const size = 6
		l := must(t)(ratelimit.NewTokenBucket(client(t, s), "x", ratelimit.PerMinute(1), &ratelimit.Options{DenyCache: size}))
		for _, group := range []string{"old", "new"} {
			time.Sleep(time.Hour)
			for _, want := range []ratelimit.Source{ratelimit.FromRedis, ratelimit.FromRedis, ratelimit.FromDenyCache} {
				for key := range size {
					require.Equal(t, want, take(t, l, fmt.Sprint(group, key), 1).Source)
				}
			}
		}
	})
}
