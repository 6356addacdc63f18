package ratelimit_test

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// withGuideLimiter runs fn in virtual time, with a limiter of some events per minute.
func withGuideLimiter(t *testing.T, events int, fn func(t *testing.T, limiter *ratelimit.Limiter)) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		fn(t, must(t)(ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerMinute(events), nil)))
	})
}

// serveFrom passes h a request from a peer, with an X-Forwarded-For header.
func serveFrom(h http.Handler, target, peer, forwardedFor string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, target, nil)
	r.RemoteAddr = peer
	r.Header.Set("X-Forwarded-For", forwardedFor)
	h.ServeHTTP(w, r)
	return w
}

func TestGuideAllowlist(t *testing.T) {
	withGuideLimiter(t, 0, func(t *testing.T, limiter *ratelimit.Limiter) {
		loadBalancer := netip.MustParsePrefix("10.0.0.0/16")

		clientIP := ratelimit.ClientIP(loadBalancer)
		office := []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8:1::/48")}
		limited := limiter.Middleware(clientIP, &ratelimit.MiddlewareOptions{
			Skip: func(r *http.Request) bool {
				key, _ := clientIP(r) // empty after an error
				addr, err := netip.ParseAddr(strings.TrimSuffix(key, "/64"))
				return err == nil && slices.ContainsFunc(office, func(p netip.Prefix) bool { return p.Contains(addr) })
			},
		})

		const proxy = "10.0.0.1:80"
		for _, test := range []struct {
			peer, forwardedFor string
			status             int
		}{
			{proxy, "203.0.113.7", 200},
			{proxy, "2001:db8:1:2::7", 200},
			{proxy, "::ffff:203.0.113.7", 200},
			{proxy, "64:ff9b::203.0.113.7", 200},
			{"203.0.113.7:80", "", 200},
			{"[2001:db8:1:2::7]:80", "", 200},
			{proxy, "198.51.100.1", 429},
			{proxy, "2001:db8:2::7", 429},
			{proxy, "", 429},
			{proxy, "203.0.113.7, 198.51.100.1", 429}, // the client wrote the first address
			{"198.51.100.1:80", "203.0.113.7", 429},
		} {
			require.Equal(t, test.status, serveFrom(limited(hello), "/", test.peer, test.forwardedFor).Code, "%v", test)
		}
	})
}

func TestGuideGoogleLoadBalancer(t *testing.T) {
	withGuideLimiter(t, 1, func(t *testing.T, limiter *ratelimit.Limiter) {
		proxies := []netip.Prefix{netip.MustParsePrefix("35.191.0.0/16"), netip.MustParsePrefix("130.211.0.0/22")}
		twoClients := func(trusted ...netip.Prefix) (statuses []int) {
			h := limiter.Middleware(ratelimit.ClientIP(trusted...), nil)(hello)
			for _, client := range []string{"198.51.100.1", "198.51.100.2"} {
				statuses = append(statuses, serveFrom(h, "/", "35.191.0.1:80", client+",192.0.2.10").Code)
			}
			return statuses
		}
		require.Equal(t, []int{200, 429}, twoClients(proxies...), "both count against the public address")
		require.Equal(t, []int{200, 200}, twoClients(append(proxies, netip.MustParsePrefix("192.0.2.10/32"))...))
	})
}

func TestGuideCostAndJSON(t *testing.T) {
	withGuideLimiter(t, 15, func(t *testing.T, limiter *ratelimit.Limiter) {
		limited := limiter.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{
			Cost: func(r *http.Request) int {
				if r.URL.Path == "/search" {
					return 10
				}
				return 1
			},
			OnLimited: func(w http.ResponseWriter, _ *http.Request, result ratelimit.Result) {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusTooManyRequests)
				fmt.Fprintf(w, `{"error":"rate_limited","limit":%d}`, result.Limit)
			},
		})

		serve := func(path string) *httptest.ResponseRecorder {
			return serveFrom(limited(hello), path, "192.0.2.1:80", "")
		}
		require.Equal(t, `"api";a=5;w=60`, serve("/search").Header().Get("RateLimit"))
		denied := serve("/search")
		require.Equal(t, http.StatusTooManyRequests, denied.Code)
		require.Equal(t, "application/json", denied.Header().Get("Content-Type"))
		require.Equal(t, "60", denied.Header().Get("Retry-After"))
		require.JSONEq(t, `{"error": "rate_limited", "limit": 15}`, denied.Body.String())
		require.Equal(t, `"api";a=4;w=60`, serve("/item").Header().Get("RateLimit"))
	})
}

func TestGuideCountOnlyFailures(t *testing.T) {
	withGuideLimiter(t, 3, func(t *testing.T, limiter *ratelimit.Limiter) {
		var checked atomic.Int32
		h := limiter.Middleware(ratelimit.ClientIP(), nil)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			checked.Add(1)
			time.Sleep(100 * time.Millisecond) // so that simultaneous requests overlap
			if r.FormValue("code") != "right" {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}

			counted, _ := limiter.ResultFrom(r.Context())
			if err := counted.Refund(r.Context()); err != nil {
				log.Print(err) // the request stays counted
			}
		}))
		try := func(code string) int { return serveFrom(h, "/?code="+code, "192.0.2.1:80", "").Code }

		for range 10 {
			require.Equal(t, http.StatusOK, try("right"))
		}
		checked.Store(0)
		var guesses sync.WaitGroup
		for range 10 {
			guesses.Go(func() { try("wrong") })
		}
		guesses.Wait()
		require.EqualValues(t, 3, checked.Load())
		require.Equal(t, http.StatusTooManyRequests, try("right"))
	})
}

func TestGuideShowsAWholeDenial(t *testing.T) {
	page, err := os.ReadFile("../docs/rate-limits.md")
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		limiter := must(t)(ratelimit.NewSlidingCounter(rdb, "api", ratelimit.PerMinute(100), nil))
		h := limiter.Middleware(ratelimit.ClientIP(), nil)(hello)
		take(t, limiter, "203.0.113.7", 100)
		time.Sleep(48500 * time.Millisecond)
		wire, err := httputil.DumpResponse(serveFrom(h, "/", "203.0.113.7:1234", "").Result(), true)
		require.NoError(t, err)
		// A server adds Date and Content-Length instead of Connection.
		response := strings.NewReplacer("Connection: close\r\n", "", "\r\n", "\n").Replace(string(wire))
		require.Contains(t, string(page), "```http\n"+response+"```")
	})
}
