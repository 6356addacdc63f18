package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit"
)

// Five failed logins in a minute lock an account out for a quarter of an hour.
func ExampleOptions_blockFor() {
	rdb, stop := connect()
	defer stop()
	ctx := context.Background()

	checkPassword := func(_, password string) bool { return password == "secret" }
	logins, err := ratelimit.NewSlidingWindow(rdb, "login", ratelimit.PerMinute(5), &ratelimit.Options{
		BlockFor: 15 * time.Minute,
	})
	if err != nil {
		log.Fatal(err)
	}
	login := func(account, password string) error {
		attempt, err := logins.Allow(ctx, account)
		if err != nil {
			return err
		}
		if !attempt.Allowed {
			return fmt.Errorf("locked out for %v", attempt.RetryAfter)
		}
		if !checkPassword(account, password) { // your own check
			return errors.New("wrong password")
		}
		return attempt.Refund(ctx) // only failures count
	}
	for range 5 {
		_ = login("alice", "guess")
	}
	fmt.Println(login("alice", "secret"))
	// Output: locked out for 15m0s
}

func ExampleAllowAll() {
	rdb, stop := connect()
	defer stop()
	ctx := context.Background()

	users, err := ratelimit.NewSlidingCounter(rdb, "user", ratelimit.PerMinute(60), nil)
	if err != nil {
		log.Fatal(err)
	}
	orgs, err := ratelimit.NewSlidingCounter(rdb, "org", ratelimit.PerMinute(600), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := ratelimit.AllowAll(ctx, users.For("alice"), orgs.For("acme"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Allowed, result.Remaining)
	// Output: true 59
}

// A message counts against its sender and each recipient.
func ExampleTarget() {
	rdb, stop := connect()
	defer stop()
	ctx := context.Background()

	messages, err := ratelimit.NewSlidingWindow(rdb, "messages", ratelimit.PerHour(10), nil)
	if err != nil {
		log.Fatal(err)
	}
	targets := []ratelimit.Target{messages.For("from alice")}
	for _, recipient := range []string{"bob", "carol"} {
		targets = append(targets, messages.WithLimit(ratelimit.PerHour(3)).For("to "+recipient))
	}
	result, err := ratelimit.AllowAll(ctx, targets...)
	fmt.Println(result.Remaining, err)
	// Output: 2 <nil>
}

// Requests that the organization's limit rejects do not count against the user.
func ExampleLimiter_Middleware_stacked() {
	rdb, stop := connect()
	defer stop()
	ctx := context.Background()

	users, err := ratelimit.NewSlidingCounter(rdb, "user", ratelimit.PerMinute(60), nil)
	if err != nil {
		log.Fatal(err)
	}
	orgs, err := ratelimit.NewSlidingCounter(rdb, "org", ratelimit.PerMinute(2), nil)
	if err != nil {
		log.Fatal(err)
	}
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

	for range 5 {
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	}
	result, err := users.Peek(ctx, "alice")
	fmt.Println(result.Remaining, err)
	// Output: 58 <nil>
}

// A customer uses up the free plan and upgrades.
func ExampleLimiter_WithLimit() {
	rdb, stop := connect()
	defer stop()
	ctx := context.Background()

	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(10), &ratelimit.Options{Namespace: "shop:"})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := limiter.AllowN(ctx, "acme", 10); err != nil {
		log.Fatal(err)
	}
	result, err := limiter.WithLimit(ratelimit.PerHour(1000)).Allow(ctx, "acme")
	fmt.Println(result.Remaining, err)
	fmt.Println(rdb.Keys(ctx, "*").Val())
	// Output:
	// 989 <nil>
	// [shop:ratelimit:api:acme]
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

func ExampleLimiter_Wait_transport() {
	rdb, stop := connect()
	defer stop()
	partner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer partner.Close()

	evenly := ratelimit.Limit{Events: 2, Per: time.Minute, Burst: 1}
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
	// the next slot is more than 10 seconds away
}

func ExampleResult_SetCost_estimate() {
	rdb, stop := connect()
	defer stop()
	ctx := context.Background()

	callModel := func() int { return 1500 }
	tokens, err := ratelimit.NewTokenBucket(rdb, "tokens", ratelimit.PerMinute(90_000), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := tokens.AllowN(ctx, "acme", 4000) // an estimate
	if err == nil && result.Allowed {
		used := callModel() // your call, which reports its tokens
		err = result.SetCost(ctx, used)
	}
	if err != nil {
		log.Fatal(err)
	}
	result, err = tokens.Peek(ctx, "acme")
	fmt.Println(result.Remaining, err)
	// Output: 88500 <nil>
}
