package ratelimit_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A sliding window recognizes a repeated request. The others are sent once, and the error says that
// the outcome is unknown.
func TestLostReply(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := newFaulty(t, client(t, s))
		l, key := must(t)(build(c, "x", perCentury(10), nil)), redistest.ID()
		for i, n := range []int{1, 1, 3} { // of a fixed window, the second is an INCRBY
			c.lose(1)
			r, err := l.AllowN(ctx, key, n)
			if err == nil {
				require.True(t, r.Allowed)
			} else {
				require.ErrorContains(t, err, "outcome unknown")
				require.ErrorIs(t, err, ratelimit.ErrNoReply)
				require.Equal(t, ratelimit.Result{}, r)
			}
			c.lose(1)
			require.Equal(t, []int{9, 8, 5}[i], peek(t, l, key).Remaining, "Peek is repeated")
		}
		c.lose(1)
		require.NoError(t, l.Reset(ctx, key), "and so is Reset")
		require.Equal(t, 10, peek(t, l, key).Remaining)
	})
}

func TestSlidingWindowThatOnlyARepetitionFindsFull(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := newFaulty(t, client(t, s))
		l, key := must(t)(algorithms["sliding window"](c, "x", perCentury(5), nil)), redistest.ID()
		take(t, l, key, 1)
		c.lose(2)
		r := take(t, l, key, 4)
		require.True(t, r.Allowed)
		require.Zero(t, r.Remaining)
		require.False(t, take(t, l, key, 1).Allowed)
		require.EqualValues(t, 5, client(t, s).ZCard(ctx, "ratelimit:x:"+key).Val())
	})
}

func TestScriptFlush(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		flush := func() { require.NoError(t, c.ScriptFlush(ctx).Err()) }
		l := must(t)(build(c, "x", perDay(3), nil))
		r := take(t, l, "u", 1)
		flush()
		take(t, l, "u", 1)
		flush()
		require.Equal(t, 1, peek(t, l, "u").Remaining)
		flush()
		require.NoError(t, r.Refund(ctx))
		require.Equal(t, 2, peek(t, l, "u").Remaining)
		flush()
		require.NoError(t, l.Reset(ctx, "u"))
		require.Equal(t, 3, peek(t, l, "u").Remaining)
	})
}

func TestEveryClient(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for algorithm, build := range algorithms {
				l := must(t)(build(c, redistest.ID(), perCentury(5), nil))
				for range 5 { // on several servers
					key := redistest.ID()
					require.True(t, take(t, l, key, 1).Allowed, algorithm)
					r := take(t, l, key, 4)
					require.True(t, r.Allowed, algorithm)
					require.False(t, take(t, l, key, 1).Allowed, algorithm)
					require.NoError(t, r.Refund(ctx), algorithm)
					require.Equal(t, 4, peek(t, l, key).Remaining, algorithm)
					require.NoError(t, l.Reset(ctx, key), algorithm)
					require.Equal(t, 5, peek(t, l, key).Remaining, algorithm)
				}
			}
		})
	}
}

// everyCall has each method that contacts Redis.
func everyCall(l *ratelimit.Limiter, key string) map[string]func(context.Context) error {
	return map[string]func(context.Context) error{
		"allow":   func(ctx context.Context) error { _, err := l.Allow(ctx, key); return err },
		"allow 3": func(ctx context.Context) error { _, err := l.AllowN(ctx, key, 3); return err },
		"peek":    func(ctx context.Context) error { _, err := l.Peek(ctx, key); return err },
		"wait":    func(ctx context.Context) error { _, err := l.Wait(ctx, key); return err },
		"reset":   func(ctx context.Context) error { return l.Reset(ctx, key) },
	}
}

// A key of another type is a mistake. No policy turns it into a decision, and the key remains as it
// is.
func TestKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	eachAlgorithm(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c, id := client(t, s), redistest.ID()
		l := must(t)(build(c, "x", perCentury(5), &ratelimit.Options{OnFailure: ratelimit.FailOpen}))
		take(t, l, id, 1)
		key := c.Keys(ctx, "*"+id+"*").Val()[0]
		own := c.Type(ctx, key).Val()
		for _, put := range []func() error{
			func() error { return c.RPush(ctx, key, "x").Err() },
			func() error { return c.HSet(ctx, key, "a", "word", "b", "word").Err() },
			func() error { return c.ZAdd(ctx, key, redis.Z{Member: "abc"}).Err() },
			func() error { return c.Set(ctx, key, "abc", 0).Err() },
		} {
			require.NoError(t, c.Del(ctx, c.Keys(ctx, "*"+id+"*").Val()...).Err())
			require.NoError(t, put())
			kind := c.Type(ctx, key).Val()
			for op, call := range everyCall(l, id) {
				if kind == "hash" && own != "hash" && !strings.Contains(t.Name(), "fixed_window") {
					require.NoError(t, call(ctx), "it may be from NewRules")
					continue
				}
				if kind == own && (op == "reset" || kind == "zset") {
					continue // it may be a limiter's
				}
				err := call(ctx)
				require.NotErrorIs(t, err, ratelimit.ErrUnavailable, op)
				require.ErrorContains(t, err, "not that of this limiter", op)
				require.NotContains(t, err.Error(), id, op)
			}
			require.Equal(t, kind, c.Type(ctx, key).Val())
		}
	})
}

func TestFailurePolicies(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		for policy, want := range map[ratelimit.FailurePolicy]int{
			ratelimit.FailWithError: 0, ratelimit.FailOpen: 10, ratelimit.FailClosed: 0, ratelimit.FailLocal: 5,
		} {
			var event ratelimit.Event
			l := must(t)(build(client(t, s), "n", perDay(5), &ratelimit.Options{
				OnFailure: policy, Observe: func(_ context.Context, e ratelimit.Event) { event = e },
			}))
			rules := peek(t, l, "u").Rules
			s.Mini.SetError("OOM no memory")
			allowed := 0
			for range 10 {
				r, err := l.Allow(ctx, "u")
				require.ErrorContains(t, event.Err, "OOM")
				require.Equal(t, "n", event.Name)
				require.Equal(t, "u", event.Key)
				if policy == ratelimit.FailWithError {
					require.ErrorContains(t, err, "OOM")
					require.Equal(t, ratelimit.Result{}, r)
					continue
				}
				require.NoError(t, err)
				require.Equal(t, ratelimit.FromFailurePolicy, r.Source)
				require.Equal(t, 5, r.Limit)
				require.Equal(t, r.Allowed, r.RetryAfter == 0)
				require.Len(t, r.Rules, len(rules))
				for i, rule := range r.Rules {
					require.Equal(t, rules[i].Name, rule.Name)
					require.Equal(t, 5, rule.Limit)
				}
				if r.Allowed {
					allowed++
				}
			}
			require.Equal(t, want, allowed, policy)
			s.Mini.SetError("")
			require.Equal(t, ratelimit.FromRedis, take(t, l, "v", 1).Source)
			require.NoError(t, event.Err)
			require.NoError(t, l.Reset(ctx, "v"))
		}
	})
}

// No policy allows what no limit ever allows, such as the events of a suspended account.
func TestFailurePoliciesAboveTheLimit(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	s.Mini.SetError("OOM no memory")
	for _, policy := range []ratelimit.FailurePolicy{ratelimit.FailOpen, ratelimit.FailClosed, ratelimit.FailLocal} {
		l := must(t)(ratelimit.NewRules(client(t, s), "x", []ratelimit.Rule{
			{Name: "suspended", Limit: ratelimit.PerMinute(0)}, {Name: "month", Limit: ratelimit.Monthly(100, nil)},
		}, &ratelimit.Options{OnFailure: policy}))
		r, err := l.Allow(ctx, "u")
		require.NoError(t, err)
		require.False(t, r.Allowed, policy)
		require.Equal(t, ratelimit.Never, r.RetryAfter, policy)
		require.Equal(t, ratelimit.Never, r.Rules[0].RetryAfter, policy)
		require.Less(t, r.Rules[1].RetryAfter, ratelimit.Never, policy)
	}
}

// While Redis is away, FailLocal applies the limit as Redis would, nearly.
func TestFailLocal(t *testing.T) {
	t.Parallel()
	calendar := func(build constructor) constructor {
		return func(c redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
			return build(c, name, ratelimit.Daily(limit.Events, nil), opts)
		}
	}
	kinds := map[string]constructor{"calendar": calendar(algorithms["fixed window"]), "rule of calendar": calendar(algorithms["rules"])}
	for name, build := range algorithms {
		kinds[name] = build
	}
	for name, build := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				l := must(t)(build(client(t, s), "x", perDay(10), &ratelimit.Options{OnFailure: ratelimit.FailLocal}))
				time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)))
				s.Mini.SetError("OOM no memory")
				local := func(n int, allowed bool, remaining int) ratelimit.Result {
					t.Helper()
					r := take(t, l, "u", n)
					require.Equal(t, ratelimit.FromFailurePolicy, r.Source)
					require.Equal(t, allowed, r.Allowed)
					require.Equal(t, remaining, r.Remaining)
					require.Equal(t, 10, r.Limit)
					return r
				}
				first := local(4, true, 6)
				local(6, true, 0)
				require.LessOrEqual(t, local(5, false, 0).RetryAfter, 48*time.Hour)
				require.Equal(t, ratelimit.Never, local(11, false, 0).RetryAfter)
				for range 2 {
					require.NoError(t, first.SetCost(ctx, 1))
					require.Equal(t, 3, peek(t, l, "u").Remaining)
				}
				require.NoError(t, first.Refund(ctx))
				denied := local(5, false, 4)
				time.Sleep(denied.RetryAfter - time.Microsecond)
				require.False(t, take(t, l, "u", 5).Allowed)
				time.Sleep(time.Microsecond)
				require.True(t, take(t, l, "u", 5).Allowed)
				for range 3 {
					_, err := l.WaitN(ctx, "u", 10)
					require.NoError(t, err)
				}
				s.Mini.SetError("")
				require.Equal(t, 9, take(t, l, "u", 1).Remaining, "Redis has its own counts")
			})
		})
	}
}

func TestFailurePolicyIsLogged(t *testing.T) {
	for name, build := range algorithms {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			log := redistest.CaptureLog(t)
			for _, observe := range []func(context.Context, ratelimit.Event){nil, func(context.Context, ratelimit.Event) {}} {
				l := must(t)(build(client(t, s), "x", perDay(99), &ratelimit.Options{OnFailure: ratelimit.FailOpen, Observe: observe}))
				for _, failure := range []string{"", "OOM no memory", "OOM no memory", "", "OOM no memory", ""} {
					s.Mini.SetError(failure)
					take(t, l, "secret", 1)
				}
			}
			lines := log.Lines()
			require.Len(t, lines, 4, "%s: two without an observer, and two with one", name)
			for pair := range slices.Chunk(lines, 2) {
				require.Regexp(t, "WARN.*limiter=x policy=FailOpen .*OOM", pair[0])
				require.NotContains(t, pair[0], "secret")
				require.Contains(t, pair[1], "Redis is back")
			}
		})
	}
}

// Redis and the local fallback get the same random calls, and must give the same results.
func TestFailLocalAgreesWithRedis(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"token bucket", "anchored window"} {
		for seed := range 2 * uint64(redistest.Long().Seconds()) {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				t.Parallel()
				redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
					var p plan
					limit := ratelimit.Limit{Events: 7, Per: 3 * time.Second}
					shared := must(t)(algorithms[name](client(t, s), "x", limit, p.options()))
					full, opts := newFaulty(t, client(t, s)), p.options()
					full.set(func(context.Context) error { return reply("OOM no memory") }) // It fails without a delay.
					opts.OnFailure = ratelimit.FailLocal
					local := must(t)(algorithms[name](full, "x", limit, opts))
					random := rand.New(rand.NewPCG(redistest.FirstSeed()+seed, 0))
					compareTwins(t, random, shared, local, func() {
						if limit.Events = 3 + random.IntN(9); name == "token bucket" {
							limit.Burst = 10 * random.IntN(3)
						}
						p.set(limit)
					})
				})
			})
		}
	}
}
