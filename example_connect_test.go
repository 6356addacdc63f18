package redispatterns_test

import (
	"context"
	"fmt"
	"log"

	"github.com/alicebob/miniredis/v2"

	"github.com/redispatterns/redispatterns"
)

// A program can run without Redis, on a server in its own process.
func ExampleConnect_withoutRedis() {
	ctx := context.Background()
	embedded := miniredis.NewMiniRedis()
	embedded.ClockTTL(true) // without this, keys never expire
	if err := embedded.Start(); err != nil {
		log.Fatal(err)
	}
	defer embedded.Close()
	rdb, err := redispatterns.Connect(ctx, embedded.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer rdb.Close()
	fmt.Println(rdb.Ping(ctx).Val())
	// Output: PONG
}
