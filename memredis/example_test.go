package memredis_test

import (
	"context"
	"fmt"
	"log"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func ExampleNew() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewTokenBucket(rdb, "export", ratelimit.PerHour(2), nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		result, err := limiter.Allow(context.Background(), "alice")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("allowed:", result.Allowed)
	}
	// Output:
	// allowed: true
	// allowed: true
	// allowed: false
}

// An outage makes commands fail, and leaves the data intact.
func ExampleClient_SetDown() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	if err := rdb.Set(ctx, "greeting", "hello", 0).Err(); err != nil {
		log.Fatal(err)
	}

	rdb.SetDown(true)
	fmt.Println("during the outage:", rdb.Get(ctx, "greeting").Err())

	rdb.SetDown(false)
	fmt.Println("after the outage:", rdb.Get(ctx, "greeting").Val())
	// Output:
	// during the outage: dial memredis: connection refused (simulated outage)
	// after the outage: hello
}
