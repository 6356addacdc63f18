// Publicapi stays limited while Redis is unavailable: each server then counts by itself, and the
// limiter logs the outage. It needs a Redis on localhost.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/netip"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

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

func newAPI(rdb redispatterns.Client) (http.Handler, error) {
	limiter, err := ratelimit.NewSlidingCounter(rdb, "api", ratelimit.PerMinute(100), &ratelimit.Options{
		OnFailure: ratelimit.FailLocal,
		DenyCache: 10_000,
	})
	if err != nil {
		return nil, err
	}
	loadBalancer := netip.MustParsePrefix("10.0.0.0/16")
	limited := limiter.Middleware(ratelimit.ClientIP(loadBalancer), nil)
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return limited(api), nil
}
