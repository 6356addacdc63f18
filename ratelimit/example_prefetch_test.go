package ratelimit_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// All requests share one key. Once it is hot, most of them need no round trip.
func ExampleOptions_prefetch() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	global, err := ratelimit.NewTokenBucket(rdb, "global", ratelimit.PerSecond(50_000), &ratelimit.Options{
		Prefetch:  100 * time.Millisecond,
		DenyCache: 1000,
	})
	if err != nil {
		log.Fatal(err)
	}
	var result ratelimit.Result
	for result.Source != ratelimit.FromPrefetch { // The first calls ask Redis.
		if result, err = global.Allow(context.Background(), "all"); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Printf("allowed: %v, source: %v\n", result.Allowed, result.Source)
	// Output: allowed: true, source: prefetch
}
