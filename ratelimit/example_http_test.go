package ratelimit_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"

	"github.com/redispatterns/redispatterns/ratelimit"
)

func ExampleHeaderIP() {
	nginx := netip.MustParsePrefix("127.0.0.1/32")
	key := ratelimit.HeaderIP("X-Real-IP", nginx) // for limiter.Middleware(key, nil)

	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("X-Real-IP", "203.0.113.7")
	for _, peer := range []string{"127.0.0.1:50000", "192.0.2.1:50000"} {
		r.RemoteAddr = peer
		fmt.Println(key(r))
	}
	// Output:
	// 203.0.113.7 <nil>
	// 192.0.2.1 <nil>
}

func ExampleMiddlewareOptions_dryRun() {
	rdb, stop := connect()
	defer stop()

	limiter, err := ratelimit.NewSlidingWindow(rdb, "search", ratelimit.PerMinute(2), &ratelimit.Options{
		Observe: func(_ context.Context, event ratelimit.Event) {
			if event.Err == nil && !event.Result.Allowed {
				fmt.Println("would reject", event.Key) // or increment a metric
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	limited := limiter.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{DryRun: true})

	handler := limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { fmt.Println("served") }))
	for range 3 {
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	}
	// Output:
	// served
	// served
	// would reject 192.0.2.1
	// served
}

func ExampleMiddlewareOptions_legacyHeaders() {
	rdb, stop := connect()
	defer stop()
	limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerMinute(100), nil)
	if err != nil {
		log.Fatal(err)
	}
	limited := limiter.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{
		LegacyHeaders: true,
		ResetAsEpoch:  true,
	})

	w := httptest.NewRecorder()
	limited(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	fmt.Println(w.Header().Get("RateLimit"))
	fmt.Println(w.Header().Get("X-RateLimit-Remaining"))
	// Output:
	// "api";r=99;t=60;a=99;w=60
	// 99
}

// CORS middleware goes outside the limiter, so that preflight requests are not counted and
// browsers let scripts read a 429.
func ExampleLimiter_Middleware_cors() {
	rdb, stop := connect()
	defer stop()
	limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerMinute(1), nil)
	if err != nil {
		log.Fatal(err)
	}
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

	limited := limiter.Middleware(ratelimit.ClientIP(), nil)
	handler := cors(limited(api)) // cors is your CORS middleware, and api your handler

	for _, method := range []string{http.MethodOptions, http.MethodGet, http.MethodGet} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(method, "/", nil))
		fmt.Println(w.Code, w.Header().Get("Access-Control-Allow-Origin"))
	}
	// Output:
	// 204 https://app.example
	// 200 https://app.example
	// 429 https://app.example
}
