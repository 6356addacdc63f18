package main

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// httpTable sends requests through middleware. Its facts are each status with all headers, and the events.
func httpTable(t *testing.T) {
	stackedLimiters(t)
	for _, set := range faultSets() {
		for name, opts := range limiterOptions {
			inVirtualTime(t, fmt.Sprint("limiter with ", name, set), func(w *world) {
				handler := openLimiter(w, "bucket", "api", ratelimit.PerMinute(2), opts).Middleware(ratelimit.ClientIP(), nil)(emptyPage)
				w.serve(handler, nil)
				w.inject(set)
				w.serve(handler, nil)
				w.serve(handler, nil)
				w.noteEvents()
			})
		}
		sessionMiddleware(t, set)
	}
}

var emptyPage = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func stackedLimiters(t *testing.T) {
	limits := []ratelimit.Limit{ratelimit.PerSecond(1), ratelimit.PerMinute(2), ratelimit.Daily(2, time.UTC)}
	styles := map[string]*ratelimit.MiddlewareOptions{
		"default": nil, "LegacyHeaders": {LegacyHeaders: true}, "ResetAsEpoch": {LegacyHeaders: true, ResetAsEpoch: true}, "DryRun": {DryRun: true},
		"refund": {LegacyHeaders: true},
	}
	for algorithm := range algorithms {
		for style, opts := range styles {
			for _, outer := range limits {
				for _, inner := range limits {
					if outer.Schedule != "" && algorithm != "fixed" && algorithm != "rules" {
						continue // the others have no calendar limits
					}
					inVirtualTime(t, fmt.Sprintf("stacked %s %v around fixed %v, %s", algorithm, outer, inner, style), func(w *world) {
						first, innerOpts := openLimiter(w, algorithm, "outer", outer, ratelimit.Options{}), opts
						if style == "refund" {
							innerOpts = refunding(first, *opts)
						}
						handler := openLimiter(w, "fixed", "inner", inner, ratelimit.Options{}).Middleware(ratelimit.ClientIP(), innerOpts)(emptyPage)
						handler = first.Middleware(ratelimit.ClientIP(), opts)(handler)
						for _, pause := range []time.Duration{0, 0, time.Second, 0} {
							time.Sleep(pause)
							w.serve(handler, nil)
						}
						w.noteEvents()
					})
				}
			}
		}
	}
}

// refunding returns options with which a denial gives the event back to an outer limiter.
func refunding(outer *ratelimit.Limiter, opts ratelimit.MiddlewareOptions) *ratelimit.MiddlewareOptions {
	opts.OnLimited = func(w http.ResponseWriter, r *http.Request, _ ratelimit.Result) {
		result, _ := outer.ResultFrom(r.Context())
		check(result.Refund(r.Context()))
		w.WriteHeader(http.StatusTooManyRequests)
	}
	return &opts
}

func sessionMiddleware(t *testing.T, set []string) {
	type manager = *session.Manager[user]
	for name, wrap := range map[string]func(manager, http.Handler) http.Handler{
		"Middleware": manager.Middleware, "Passive": manager.Passive, "RequireUser": manager.RequireUser,
	} {
		for _, visitor := range []string{"user", "stranger"} {
			inVirtualTime(t, fmt.Sprint("session ", name, " for a ", visitor, set), func(w *world) {
				m, s := logIn(w)
				cookie := m.Cookie(s)
				if visitor == "stranger" {
					cookie.Value = "garbage"
				}
				w.inject(set)
				w.serve(wrap(m, http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
					_, err := m.GetOrStart(response, r)
					w.noteError(err)
				})), cookie)
				w.noteEvents()
			})
		}
	}
}

var sessionToken = regexp.MustCompile(`session=[^;]+`)

// serve adds the status and each header of the response as facts.
func (w *world) serve(handler http.Handler, cookie *http.Cookie) {
	request, response := httptest.NewRequestWithContext(w.ctx, http.MethodGet, "/", nil), httptest.NewRecorder()
	if cookie != nil {
		request.AddCookie(cookie)
	}
	handler.ServeHTTP(response, request)
	w.requests++
	names := slices.Sorted(maps.Keys(response.Header()))
	w.note("response %d is %d with %v", w.requests, response.Code, names)
	for _, name := range names {
		value := strings.Join(response.Header()[name], ", ")
		w.note("response %d, a %d, has %s: %s", w.requests, response.Code, name, sessionToken.ReplaceAllString(value, "session=TOKEN"))
	}
}
