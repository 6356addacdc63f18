package ratelimit_test

import (
	"context"
	"fmt"
	"log"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// The hour begins with a user's first request, whatever the clock shows.
func ExampleNewAnchoredWindow() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	exports, err := ratelimit.NewAnchoredWindow(rdb, "exports", ratelimit.PerHour(3), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := exports.Allow(context.Background(), "alice")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d more exports in the next %v\n", result.Remaining, result.ResetAfter)
	// Output: 2 more exports in the next 1h0m0s
}
