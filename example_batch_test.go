package redispatterns_test

import (
	"context"
	"log"
	"os"

	"github.com/redispatterns/redispatterns"
)

// A busy service lets concurrent calls share round trips.
func ExampleBatch() {
	ctx := context.Background()
	rdb, err := redispatterns.Connect(ctx, os.Getenv("REDIS_URL"))
	if err != nil {
		log.Fatal(err)
	}
	if err := redispatterns.Batch(rdb); err != nil {
		log.Fatal(err)
	}
	defer rdb.Close()
}
