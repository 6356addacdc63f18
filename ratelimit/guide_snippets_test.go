package ratelimit_test

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// The guide*_test.go files test the recipes of docs/rate-limits.md.

func TestSnippetStackedMiddlewareRefunds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		users, err := ratelimit.NewSlidingCounter(rdb, "user", ratelimit.PerMinute(60), nil)
		require.NoError(t, err)
		orgs, err := ratelimit.NewSlidingCounter(rdb, "org", ratelimit.PerMinute(2), nil)
		require.NoError(t, err)
		userKey := func(*http.Request) (string, error) { return "alice", nil }
		orgKey := func(*http.Request) (string, error) { return "acme", nil }
		api := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

		perUser := users.Middleware(userKey, nil)
		refundUser := func(r *http.Request) {
			counted, _ := users.ResultFrom(r.Context())
			if err := counted.Refund(r.Context()); err != nil {
				log.Print(err)
			}
		}
		perOrg := orgs.Middleware(orgKey, &ratelimit.MiddlewareOptions{
			OnLimited: func(w http.ResponseWriter, r *http.Request, _ ratelimit.Result) {
				refundUser(r)
				http.Error(w, "organization limit reached", http.StatusTooManyRequests)
			},
			OnError: func(w http.ResponseWriter, r *http.Request, err error) {
				refundUser(r)
				log.Print(err)
				http.Error(w, "try again later", http.StatusServiceUnavailable)
			},
		})
		handler := perUser(perOrg(api))

		var requests sync.WaitGroup
		for range 5 {
			requests.Go(func() { handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)) })
		}
		requests.Wait()
		result, err := users.Peek(t.Context(), "alice")
		require.NoError(t, err)
		require.Equal(t, 58, result.Remaining, "what the organization's limit rejects does not count against the user")
	})
}

func TestSnippetCORS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerMinute(1), nil)
		require.NoError(t, err)
		api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
		cors := func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Access-Control-Allow-Origin", "https://app.example")
				w.Header().Set("Access-Control-Expose-Headers", "Retry-After, RateLimit, RateLimit-Policy")
				if r.Method == http.MethodOptions {
					w.WriteHeader(http.StatusNoContent)
					return
				}
				next.ServeHTTP(w, r)
			})
		}

		perIP := limiter.Middleware(ratelimit.ClientIP(), nil)
		handler := cors(perIP(api))

		var statuses []int
		for _, method := range []string{http.MethodOptions, http.MethodGet, http.MethodGet} {
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest(method, "/", nil))
			require.Equal(t, "https://app.example", w.Header().Get("Access-Control-Allow-Origin"))
			statuses = append(statuses, w.Code)
		}
		require.Equal(t, []int{http.StatusNoContent, http.StatusOK, http.StatusTooManyRequests}, statuses)
	})
}
