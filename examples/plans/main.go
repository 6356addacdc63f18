// Plans gives each customer the limits of a plan: requests a minute, and a quota for the calendar
// month in Tokyo. It needs a Redis on localhost.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

type plan struct {
	perMinute, perMonth ratelimit.Limit
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	handler, err := newAPI(rdb)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newAPI(rdb redis.UniversalClient) (http.Handler, error) {
	limiter, err := newLimiter(rdb)
	if err != nil {
		return nil, err
	}
	limited := limiter.Middleware(customer, &ratelimit.MiddlewareOptions{LegacyHeaders: true})
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return limited(api), nil
}

func newLimiter(rdb redis.UniversalClient) (*ratelimit.Limiter, error) {
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	if err != nil {
		return nil, err
	}
	plans := map[string]plan{
		"free":       {ratelimit.PerMinute(60), ratelimit.Monthly(10_000, tokyo)},
		"pro":        {ratelimit.PerMinute(600), ratelimit.Monthly(1_000_000, tokyo)},
		"enterprise": {ratelimit.PerMinute(6000), ratelimit.Unlimited},
	}
	free := plans["free"]
	return ratelimit.NewRules(rdb, "api", []ratelimit.Rule{
		{Name: "minute", Limit: free.perMinute, LimitFor: func(_ context.Context, customer string) (ratelimit.Limit, error) {
			return plans[planOf(customer)].perMinute, nil
		}},
		{Name: "month", Limit: free.perMonth, LimitFor: func(_ context.Context, customer string) (ratelimit.Limit, error) {
			return plans[planOf(customer)].perMonth, nil
		}},
	}, nil)
}

// customer returns the key that a request counts against.
func customer(r *http.Request) (string, error) {
	id := r.Header.Get("X-Customer") // set by your authentication, never by the client
	if id == "" {
		return "", errors.New("the request is not authenticated")
	}
	return id, nil
}

// planOf is called for each request, so it must be fast: keep the plans in memory.
func planOf(customer string) string {
	if customer == "acme" {
		return "pro"
	}
	return "free"
}
