package ratelimit_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestNoHeadersLeavesOnlyRetryAfter(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.PerMinute(1), nil))
		hidden := l.Middleware(user, &ratelimit.MiddlewareOptions{NoHeaders: true, LegacyHeaders: true, ResetAsEpoch: true})(hello)
		allowed, denied := get(hidden, "u"), get(hidden, "u")
		require.Equal(t, http.StatusOK, allowed.StatusCode)
		require.Empty(t, fields(allowed))
		require.Equal(t, http.StatusTooManyRequests, denied.StatusCode)
		usual := get(l.Middleware(user, nil)(hello), "u")
		require.Equal(t, map[string][]string{"Retry-After": {usual.Header.Get("Retry-After")}}, fields(denied))
	})
}

func TestNoHeadersKeepsTheItemsOfStackedLimiters(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		build, c := algorithms["sliding window"], client(t, s)
		for _, name := range []string{"login", "api"} { // Under one name, the tighter item would replace the other.
			shown := must(t)(build(c, "api", ratelimit.PerHour(100), nil)).Middleware(user, &ratelimit.MiddlewareOptions{LegacyHeaders: true})
			hidden := must(t)(build(c, name, ratelimit.PerMinute(1), &ratelimit.Options{Namespace: "hidden:"})).
				Middleware(user, &ratelimit.MiddlewareOptions{NoHeaders: true, LegacyHeaders: true})
			for _, h := range []http.Handler{shown(hidden(hello)), hidden(shown(hello))} {
				require.Equal(t, map[string][]string{
					"RateLimit-Policy": {`"api";q=100;w=3600`}, "RateLimit": {`"api";r=99;t=3600;a=99;w=3600`},
					"X-RateLimit-Limit": {"100"}, "X-RateLimit-Remaining": {"99"}, "X-RateLimit-Reset": {"3600"},
				}, fields(get(h, redistest.ID())))
			}
			get(shown(hidden(hello)), name)
			denied := get(shown(hidden(hello)), name)
			require.Equal(t, "429: 98 of 100 for 3600", legacyHeaders(denied))
			require.Equal(t, `"api";r=98;t=3600;a=98;w=3600`, denied.Header.Get("RateLimit"))
			require.Equal(t, "60", denied.Header.Get("Retry-After"))
		}
	})
}

// The request that the inner limiter denies takes the last event of an outer one, which has NoHeaders.
func TestRetryAfterCoversAnOuterLimitWithoutHeaders(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		build, c := algorithms["sliding window"], client(t, s)
		outer, inner := must(t)(build(c, "outer", ratelimit.PerHour(2), nil)), must(t)(build(c, "inner", ratelimit.PerMinute(1), nil))
		noHeaders := &ratelimit.MiddlewareOptions{NoHeaders: true}
		hidden, limited := outer.Middleware(user, noHeaders), inner.Middleware(user, noHeaders)(hello)
		between := must(t)(build(c, "between", perDay(100), nil)).Middleware(user, noHeaders)
		refunding := inner.Middleware(user, &ratelimit.MiddlewareOptions{NoHeaders: true, OnLimited: func(w http.ResponseWriter, r *http.Request, _ ratelimit.Result) {
			counted, _ := outer.ResultFrom(r.Context())
			require.NoError(t, counted.Refund(ctx))
			w.WriteHeader(http.StatusTooManyRequests)
		}})(hello)
		for name, test := range map[string]struct {
			handler http.Handler
			wait    time.Duration
		}{
			"used up":     {hidden(limited), time.Hour},
			"further out": {hidden(between(limited)), time.Hour},
			"refunded":    {hidden(refunding), time.Minute},
			"not used up": {outer.WithLimit(ratelimit.PerHour(3)).Middleware(user, noHeaders)(limited), time.Minute},
			"dry run":     {outer.Middleware(user, &ratelimit.MiddlewareOptions{NoHeaders: true, DryRun: true})(limited), time.Minute},
		} {
			get(test.handler, name)
			require.Equal(t, map[string][]string{"Retry-After": {fmt.Sprint(test.wait.Seconds())}}, fields(get(test.handler, name)), name)
			redistest.Sleep(test.wait)
			require.Equal(t, http.StatusOK, get(test.handler, name).StatusCode, name)
		}
	})
}
