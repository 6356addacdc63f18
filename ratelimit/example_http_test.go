package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A login is limited by address and by account. A successful login does not count. The server is
// behind a load balancer.
func ExampleLimiter_Middleware() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	perAddress, err := ratelimit.NewSlidingWindow(rdb, "login-address", ratelimit.PerMinute(10), nil)
	if err != nil {
		log.Fatal(err)
	}
	perAccount, err := ratelimit.NewSlidingWindow(rdb, "login-account", ratelimit.PerHour(2), nil)
	if err != nil {
		log.Fatal(err)
	}
	account := func(r *http.Request) (string, error) {
		name := strings.ToLower(r.FormValue("name"))
		if name == "" {
			return "", errors.New("no name")
		}
		return name, nil
	}
	login := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("password") != "secret" {
			http.Error(w, "wrong name or password", http.StatusUnauthorized)
			return
		}
		byAddress, _ := perAddress.ResultFrom(r.Context())
		byAccount, _ := perAccount.ResultFrom(r.Context())
		if err := errors.Join(byAddress.Refund(r.Context()), byAccount.Refund(r.Context())); err != nil {
			log.Print(err) // the login counts, which does little harm
		}
	})
	loadBalancer := netip.MustParsePrefix("10.0.0.0/16")
	handler := perAddress.Middleware(ratelimit.ClientIP(loadBalancer), nil)(perAccount.Middleware(account, nil)(login))

	for _, password := range []string{"secret", "secret", "secret", "guess", "guess", "guess"} {
		r := httptest.NewRequest(http.MethodPost, "/login?name=alice&password="+password, nil)
		r.RemoteAddr = "10.0.0.1:4711"
		r.Header.Set("X-Forwarded-For", "203.0.113.7")
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		fmt.Println(password+":", w.Code, http.StatusText(w.Code))
	}
	// Output:
	// secret: 200 OK
	// secret: 200 OK
	// secret: 200 OK
	// guess: 401 Unauthorized
	// guess: 401 Unauthorized
	// guess: 429 Too Many Requests
}

// A search costs as much as ten other requests, and health checks are free. While Redis is
// unavailable, every request is allowed.
func ExampleMiddlewareOptions() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewTokenBucket(rdb, "shop", ratelimit.PerHour(15), &ratelimit.Options{
		OnFailure: ratelimit.FailOpen,
	})
	if err != nil {
		log.Fatal(err)
	}
	limited := limiter.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{
		Cost: func(r *http.Request) int {
			if r.URL.Path == "/search" {
				return 10
			}
			return 1
		},
		Skip: func(r *http.Request) bool { return r.URL.Path == "/health" },
	})
	handler := limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))

	for _, path := range []string{"/search", "/search", "/item", "/health"} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		fmt.Println(path, w.Code)
	}
	// Output:
	// /search 200
	// /search 429
	// /item 200
	// /health 200
}

func ExampleMiddlewareOptions_dryRun() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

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
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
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
	for _, name := range []string{"RateLimit", "X-RateLimit-Remaining"} {
		fmt.Println(name+":", w.Header().Get(name))
	}
	// Output:
	// RateLimit: "api";r=99;t=60;a=99;w=60
	// X-RateLimit-Remaining: 99
}

// An API reports a denial and an outage in JSON.
func ExampleMiddlewareOptions_responses() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerHour(1), nil)
	if err != nil {
		log.Fatal(err)
	}
	limited := limiter.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{
		OnLimited: func(w http.ResponseWriter, _ *http.Request, result ratelimit.Result) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprintf(w, `{"error": "the limit is %d an hour"}`, result.Limit)
		},
		OnError: func(w http.ResponseWriter, _ *http.Request, err error) {
			log.Print(err)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"error": "try again later"}`)
		},
	})
	handler := limited(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))

	for _, down := range []bool{false, false, true} {
		rdb.SetDown(down)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		fmt.Println(w.Code, w.Body)
	}
	// Output:
	// 200 {}
	// 429 {"error": "the limit is 1 an hour"}
	// 503 {"error": "try again later"}
}

// Only a trusted proxy can name the client.
func ExampleHeaderIP() {
	nginx := netip.MustParsePrefix("127.0.0.1/32")
	key := ratelimit.HeaderIP("X-Real-IP", nginx) // for limiter.Middleware(key, nil)

	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("X-Real-IP", "203.0.113.7")
	for _, peer := range []string{"127.0.0.1:50000", "192.0.2.1:50000"} {
		r.RemoteAddr = peer
		address, err := key(r)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("a request from", peer, "counts against", address)
	}
	// Output:
	// a request from 127.0.0.1:50000 counts against 203.0.113.7
	// a request from 192.0.2.1:50000 counts against 192.0.2.1
}

// throttled is an http.RoundTripper that waits for the limit of each host.
type throttled struct{ limiter *ratelimit.Limiter }

func (t throttled) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := t.limiter.Wait(r.Context(), r.URL.Host); err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	return http.DefaultTransport.RoundTrip(r)
}

// An HTTP client waits for its turn, but not longer than MaxWait.
func ExampleLimiter_Wait() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	partner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer partner.Close()

	evenly := ratelimit.Limit{Events: 5, Per: time.Second, Burst: 1}
	limiter, err := ratelimit.NewTokenBucket(rdb, "partner", evenly, &ratelimit.Options{MaxWait: 10 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: throttled{limiter}}
	for range 2 {
		response, err := client.Get(partner.URL)
		switch {
		case errors.Is(err, ratelimit.ErrLimited):
			fmt.Println("the next slot is more than 10 seconds away")
		case errors.Is(err, ratelimit.ErrUnavailable):
			fmt.Println("Redis is down, and nothing was counted")
		case errors.Is(err, ratelimit.ErrNoReply):
			fmt.Println("the request was not sent, but may have been counted")
		case err != nil:
			log.Fatal(err)
		default:
			response.Body.Close()
			fmt.Println(response.Status)
		}
	}
	// Output:
	// 200 OK
	// 200 OK
}

// A login does not tell a guesser how many attempts remain.
func ExampleMiddlewareOptions_noHeaders() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	limiter, err := ratelimit.NewSlidingWindow(rdb, "login", ratelimit.PerMinute(5), nil)
	if err != nil {
		log.Fatal(err)
	}
	limited := limiter.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{NoHeaders: true})

	w := httptest.NewRecorder()
	limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", nil))
	fmt.Println(w.Code, w.Header())
	// Output: 200 map[]
}
