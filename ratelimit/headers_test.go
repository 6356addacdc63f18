package ratelimit_test

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// w of RateLimit tells when more becomes available, which is neither RetryAfter nor ResetAfter.
func TestHeadersOfEachAlgorithm(t *testing.T) {
	t.Parallel()
	for name, want := range map[string][]string{
		"fixed window":    {`"x";a=5;w=40`, `"x";a=4;w=40`, `"x";a=0;w=40`},
		"anchored window": {`"x";a=5;w=60`, `"x";a=4;w=40`, `"x";a=0;w=40`},
		"sliding window":  {`"x";a=5;w=60`, `"x";a=4;w=40`, `"x";a=0;w=40`},
		"sliding counter": {`"x";a=5;w=41`, `"x";a=4;w=41`, `"x";a=0;w=41`},
		"token bucket":    {`"x";a=5;w=10`, `"x";a=5;w=10`, `"x";a=0;w=10`},
	} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			l := must(t)(algorithms[name](client(t, s), "x", ratelimit.PerMinute(6), nil))
			h := l.Middleware(user, nil)(hello)
			time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
			require.Equal(t, want[0][:9], get(h, "u").Header.Get("RateLimit")[:9], name)
			time.Sleep(20 * time.Second)
			require.Equal(t, want[1], get(h, "u").Header.Get("RateLimit"), name)
			for get(h, "u").StatusCode == 200 {
			}
			r := get(h, "u")
			require.Equal(t, want[2], r.Header.Get("RateLimit"), name)
			require.NotEmpty(t, r.Header.Get("Retry-After"))
		})
	}
}

func TestHeadersOmitAWindowThatUnderstatesTheRate(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		for _, test := range []struct {
			algorithm string
			limit     ratelimit.Limit
			cost      int
			want      string
		}{
			{"token bucket", withBurst(ratelimit.PerSecond(100), 10), 1, `"x";a=9`},
			{"token bucket", withBurst(ratelimit.PerSecond(100), 200), 191, `"x";a=9`},
			{"token bucket", withBurst(ratelimit.PerSecond(100), 200), 1, `"x";a=199;w=1`},
			{"token bucket", ratelimit.PerSecond(10), 1, `"x";a=9;w=1`},
			{"token bucket", withBurst(ratelimit.PerSecond(1), 10), 10, `"x";a=0;w=1`},
			{"rule of bucket", withBurst(ratelimit.PerSecond(100), 10), 1, `"x/a";a=9`},
			{"fixed window", ratelimit.Limit{Events: 10, Per: 100 * time.Millisecond}, 1, `"x";a=9`},
			{"fixed window", ratelimit.PerSecond(100), 91, `"x";a=9;w=1`},
		} {
			l := must(t)(algorithms[test.algorithm](client(t, s), "x", test.limit, nil))
			h := l.Middleware(user, &ratelimit.MiddlewareOptions{Cost: func(*http.Request) int { return test.cost }})(hello)
			require.Equal(t, test.want, get(h, redistest.ID()).Header.Get("RateLimit"), "%v", test)
		}

		fast := must(t)(ratelimit.NewTokenBucket(client(t, s), "x", withBurst(ratelimit.PerSecond(100), 1), &ratelimit.Options{BlockFor: time.Minute}))
		h := fast.Middleware(user, nil)(hello)
		get(h, "u")
		require.Equal(t, `"x";a=0;w=60`, get(h, "u").Header.Get("RateLimit"), "a block lasts whole seconds")
	})
}

func TestStackedMiddlewareOfOneNameSendsTheTighterItem(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const name, item = `a", "b;a=0`, `"a\", \"b;a=0"` // The name looks like a list.
		l := must(t)(ratelimit.NewSlidingWindow(client(t, s), name, ratelimit.PerHour(100), nil))
		of := func(limit ratelimit.Limit, cost int) func(http.Handler) http.Handler {
			return l.WithLimit(limit).Middleware(user, &ratelimit.MiddlewareOptions{Cost: func(*http.Request) int { return cost }})
		}
		hour, minute, day := of(ratelimit.PerHour(100), 1), of(ratelimit.PerMinute(5), 1), of(perDay(5), 1)
		for _, test := range []struct {
			handler       http.Handler
			policy, limit string
		}{
			{hour(minute(hello)), ";q=5;w=60", ";a=4;w=60"},
			{minute(hour(hello)), ";q=5;w=60", ";a=4;w=60"},
			{minute(day(hello)), ";q=5;w=86400", ";a=4;w=86400"},
			{day(hour(minute(hello))), ";q=5;w=86400", ";a=4;w=86400"},
			{minute(of(ratelimit.PerHour(100), 101)(hello)), ";q=100;w=3600", ";a=100"}, // The one that denies is tighter.
		} {
			require.Equal(t, map[string][]string{"RateLimit-Policy": {item + test.policy}, "RateLimit": {item + test.limit}},
				fields(get(test.handler, redistest.ID())))
		}
	})
}

func TestStackedRulesShareOnlyTheirCommonNames(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		stack := func(prefix string, rules ...ratelimit.Rule) func(http.Handler) http.Handler {
			return must(t)(ratelimit.NewRules(client(t, s), "x", rules, &ratelimit.Options{Prefix: prefix})).Middleware(user, nil)
		}
		rule := func(name string, events int) ratelimit.Rule {
			return ratelimit.Rule{Name: name, Limit: ratelimit.PerMinute(events), Algorithm: ratelimit.FixedWindow}
		}
		h := stack("outer:", rule("ab", 9), rule("a", 9))(stack("inner:", rule("a", 3), rule("c", 7))(hello))
		require.Equal(t, map[string][]string{
			"RateLimit-Policy": {`"x/ab";q=9;w=60, "x/a";q=3;w=60`, `"x/c";q=7;w=60`},
			"RateLimit":        {`"x/ab";a=8;w=60, "x/a";a=2;w=60`, `"x/c";a=6;w=60`},
		}, fields(get(h, "u")))
	})
}

func TestResetAsEpoch(t *testing.T) {
	t.Parallel()
	for name, afterMinute := range map[string]int64{"fixed window": 60, "sliding window": 81} {
		for _, legacy := range []bool{false, true} {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				l := must(t)(algorithms[name](client(t, s), "x", ratelimit.PerMinute(1), nil))
				h := l.Middleware(user, &ratelimit.MiddlewareOptions{ResetAsEpoch: true, LegacyHeaders: legacy})(hello)
				minute := time.Now().Truncate(time.Minute).Add(time.Minute)
				redistest.Sleep(time.Until(minute) + 20100*time.Millisecond)
				allowed, denied := get(h, "u"), get(h, "u")
				want := strconv.FormatInt(minute.Unix()+afterMinute, 10)
				require.Equal(t, want, allowed.Header.Get("X-RateLimit-Reset"), name)
				require.Equal(t, want, denied.Header.Get("X-RateLimit-Reset"), name)
				require.Contains(t, []string{"40", "60"}, denied.Header.Get("Retry-After"), "stays in seconds")
			})
		}
	}
}

// With two limits used up, the headers describe the one that lasts longer, however the two are combined.
func TestHeadersOfTwoUsedUpLimits(t *testing.T) {
	t.Parallel()
	minute, hour := ratelimit.PerMinute(2), ratelimit.PerHour(4)
	inSeconds, asEpoch := &ratelimit.MiddlewareOptions{LegacyHeaders: true}, &ratelimit.MiddlewareOptions{ResetAsEpoch: true}
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		stacked := func(limit ratelimit.Limit, opts *ratelimit.MiddlewareOptions) func(http.Handler) http.Handler {
			return must(t)(ratelimit.NewFixedWindow(c, redistest.ID(), limit, nil)).Middleware(user, opts)
		}
		asRules := func(first, second ratelimit.Limit) http.Handler {
			return must(t)(ratelimit.NewRules(c, redistest.ID(), []ratelimit.Rule{
				{Name: "a", Limit: first, Algorithm: ratelimit.FixedWindow}, {Name: "b", Limit: second, Algorithm: ratelimit.FixedWindow},
			}, nil)).Middleware(user, inSeconds)(hello)
		}
		for name, h := range map[string]http.Handler{
			"rules, minute first":            asRules(minute, hour),
			"rules, hour first":              asRules(hour, minute),
			"minute outside":                 stacked(minute, inSeconds)(stacked(hour, inSeconds)(hello)),
			"hour outside":                   stacked(hour, inSeconds)(stacked(minute, inSeconds)(hello)),
			"minute outside, as a Unix time": stacked(minute, asEpoch)(stacked(hour, inSeconds)(hello)),
			"minute inside, as a Unix time":  stacked(hour, inSeconds)(stacked(minute, asEpoch)(hello)),
		} {
			redistest.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)))
			get(h, "u")
			get(h, "u")
			redistest.Sleep(time.Minute)
			get(h, "u")
			require.Equal(t, "200: 0 of 4 for 3540", legacyHeaders(get(h, "u")), name)
			redistest.Sleep(3540 * time.Second)
			require.Equal(t, 200, get(h, "u").StatusCode, name)
		}
	})
}

func legacyHeaders(r *http.Response) string {
	h := r.Header
	return fmt.Sprintf("%d: %s of %s for %s", r.StatusCode, h.Get("X-RateLimit-Remaining"), h.Get("X-RateLimit-Limit"), h.Get("X-RateLimit-Reset"))
}

// The request that the inner limiter denies takes the last event of the outer one.
func TestHeadersOfADenialThatUsesUpAnOuterLimit(t *testing.T) {
	t.Parallel()
	legacy := &ratelimit.MiddlewareOptions{LegacyHeaders: true}
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		outer := must(t)(algorithms["sliding window"](c, "x", ratelimit.PerHour(2), nil))
		for _, name := range []string{"x", "other"} {
			inner := must(t)(build(c, name, ratelimit.PerMinute(1), &ratelimit.Options{Namespace: "inner:"}))
			h := outer.Middleware(user, legacy)(inner.Middleware(user, legacy)(hello))
			get(h, name)
			denied := get(h, name)
			require.Equal(t, "429: 0 of 2 for 3600", legacyHeaders(denied))
			require.Equal(t, "3600", denied.Header.Get("Retry-After"))
			require.Equal(t, `"x";r=0;t=3600;a=0;w=3600`, denied.Header.Get("RateLimit"))
			redistest.Sleep(time.Hour)
			require.Equal(t, 200, get(h, name).StatusCode)
		}
	})
}

func TestRetryAfterIgnoresAnOuterLimitThatWillAllow(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		build, c := algorithms["sliding window"], client(t, s)
		outer, inner := must(t)(build(c, "outer", ratelimit.PerHour(2), nil)), must(t)(build(c, "inner", ratelimit.PerMinute(1), nil))
		refund := &ratelimit.MiddlewareOptions{OnLimited: func(w http.ResponseWriter, r *http.Request, _ ratelimit.Result) {
			counted, _ := outer.ResultFrom(r.Context())
			require.NoError(t, counted.Refund(ctx))
			w.WriteHeader(http.StatusTooManyRequests)
		}}
		limited := inner.Middleware(user, nil)(hello)
		for name, h := range map[string]http.Handler{
			"refunded":    outer.Middleware(user, nil)(inner.Middleware(user, refund)(hello)),
			"dry run":     outer.Middleware(user, &ratelimit.MiddlewareOptions{DryRun: true})(limited),
			"not used up": outer.WithLimit(ratelimit.PerHour(3)).Middleware(user, nil)(limited),
		} {
			get(h, name)
			require.Equal(t, "60", get(h, name).Header.Get("Retry-After"), name)
			redistest.Sleep(time.Minute)
			require.Equal(t, 200, get(h, name).StatusCode, name)
		}
	})
}
