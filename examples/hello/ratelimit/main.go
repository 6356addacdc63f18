// Ratelimit is the shortest service with a limit: 100 requests a minute from each address. It needs
// a Redis on localhost.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	limiter, err := ratelimit.NewSlidingCounter(rdb, "api", ratelimit.PerMinute(100), nil)
	if err != nil {
		log.Fatal(err)
	}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	limited := limiter.Middleware(ratelimit.ClientIP(), nil)
	log.Fatal(http.ListenAndServe("localhost:8080", limited(api)))
}
