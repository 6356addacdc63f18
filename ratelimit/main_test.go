package ratelimit_test

import (
	"cmp"
	"context"
	"flag"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestMain(m *testing.M) {
	_ = flag.Set("rapid.checks", strconv.Itoa(5*int(redistest.Long().Seconds())))
	_ = flag.Set("rapid.seed", strconv.FormatUint(redistest.FirstSeed(), 10))
	redistest.Main(m)
}

var ctx = context.Background()

// A constructor makes a limiter of one algorithm.
type constructor func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error)

var algorithms = map[string]constructor{
	"fixed window":    patiently(ratelimit.NewFixedWindow),
	"anchored window": patiently(ratelimit.NewAnchoredWindow),
	"sliding window":  patiently(ratelimit.NewSlidingWindow),
	"sliding counter": patiently(ratelimit.NewSlidingCounter),
	"token bucket":    patiently(ratelimit.NewTokenBucket),
	"rules":           patiently(rules(ratelimit.SlidingCounter, ratelimit.FixedWindow)),
	"rule of bucket":  patiently(rules(ratelimit.TokenBucket)),
}

// patiently sets a Timeout that a busy machine keeps, unless the options have one.
func patiently(build constructor) constructor {
	return func(c redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
		var o ratelimit.Options
		if opts != nil {
			o = *opts
		}
		o.Timeout = cmp.Or(o.Timeout, time.Minute)
		return build(c, name, limit, &o)
	}
}

// rules is NewRules with a rule of the same limit for each algorithm.
func rules(of ...ratelimit.Algorithm) constructor {
	return func(c redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
		var rules []ratelimit.Rule
		o := *opts
		for i, algorithm := range of {
			rules = append(rules, ratelimit.Rule{Name: string(rune('a' + i)), Limit: limit, LimitFor: o.LimitFor, Algorithm: algorithm})
		}
		o.LimitFor = nil
		return ratelimit.NewRules(c, name, rules, &o)
	}
}

// eachAlgorithm runs fn for every algorithm on both servers, in parallel.
func eachAlgorithm(t *testing.T, fn func(t *testing.T, s *redistest.Server, build constructor)) {
	t.Helper()
	for name, build := range algorithms {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Run(t, func(t *testing.T, s *redistest.Server) { fn(t, s, build) })
		})
	}
}

// virtually runs fn for every algorithm in virtual time.
func virtually(t *testing.T, fn func(t *testing.T, s *redistest.Server, build constructor)) {
	t.Helper()
	for name, build := range algorithms {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) { fn(t, s, build) })
		})
	}
}

// client returns a client whose commands do not time out on a busy machine.
func client(t testing.TB, s *redistest.Server) *redis.Client {
	t.Helper()
	return s.Client(t, unhurried)
}

func must(t testing.TB) func(*ratelimit.Limiter, error) *ratelimit.Limiter {
	return func(l *ratelimit.Limiter, err error) *ratelimit.Limiter {
		t.Helper()
		require.NoError(t, err)
		return l
	}
}

func second[T any](_ T, err error) error { return err }

// take is AllowN that must come to a decision.
func take(t testing.TB, l *ratelimit.Limiter, key string, n int) ratelimit.Result {
	t.Helper()
	r, err := l.AllowN(ctx, key, n)
	require.NoError(t, err)
	consistent(t, r)
	return r
}

func peek(t testing.TB, l *ratelimit.Limiter, key string) ratelimit.Result {
	t.Helper()
	r, err := l.Peek(ctx, key)
	require.NoError(t, err)
	consistent(t, r)
	return r
}

// consistent checks what holds for every decision of Redis.
func consistent(t testing.TB, r ratelimit.Result) {
	t.Helper()
	require.GreaterOrEqual(t, r.Remaining, 0, "%+v", r)
	require.LessOrEqual(t, r.Remaining, r.Limit, "%+v", r)
	require.GreaterOrEqual(t, r.ResetAfter, time.Duration(0), "%+v", r)
	require.Equal(t, r.Allowed, r.RetryAfter == 0, "RetryAfter is 0 exactly when allowed: %+v", r)
	require.GreaterOrEqual(t, r.RetryAfter, time.Duration(0), "%+v", r)
	require.NotZero(t, r.Source)
}

// perCentury returns a limit whose window does not end during a test.
func perCentury(events int) ratelimit.Limit {
	return ratelimit.Limit{Events: events, Per: 100 * 365 * 24 * time.Hour}
}

func perDay(events int) ratelimit.Limit { return ratelimit.Limit{Events: events, Per: 24 * time.Hour} }

// admit returns how many of n events of the key "u" are allowed.
func admit(t testing.TB, l *ratelimit.Limiter, n int) (allowed int) {
	t.Helper()
	for range n {
		if take(t, l, "u", 1).Allowed {
			allowed++
		}
	}
	return allowed
}

// everyKind is like virtually, and adds a lone fixed rule, whose waiters reserve many windows.
func everyKind(t *testing.T, fn func(t *testing.T, s *redistest.Server, build constructor)) {
	t.Helper()
	virtually(t, fn)
	t.Run("rule of fixed window", func(t *testing.T) {
		t.Parallel()
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) { fn(t, s, patiently(rules(ratelimit.FixedWindow))) })
	})
}
