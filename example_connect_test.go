package redispatterns_test

import (
	"context"
	"fmt"
	"log"
	"os"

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

func ExampleConnect() {
	ctx := context.Background()
	rdb, err := redispatterns.Connect(ctx, os.Getenv("REDIS_URL"))
	if err != nil {
		log.Fatal(err) // names the cause and the cure, never the password
	}
	defer rdb.Close()
}

// Like many hosted services, miniredis does not reveal its settings.
func ExampleCheck() {
	ctx := context.Background()
	server, err := miniredis.Run()
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	rdb, err := redispatterns.Connect(ctx, server.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer rdb.Close()

	findings, err := redispatterns.Check(ctx, rdb)
	if err != nil {
		log.Print(err)
	}
	for _, finding := range findings {
		fmt.Printf("%s\n  fix: %s\n", finding.Problem, finding.Fix)
	}
	// Output:
	// maxmemory-policy is unknown: the server does not reveal it
	//   fix: confirm in the server's settings that maxmemory-policy is noeviction, or allow CONFIG GET
	// appendonly is unknown: the server does not reveal it
	//   fix: confirm in the server's settings that appendonly is yes, or allow CONFIG GET; turn it on only while the server is running, because a restart that turns it on loses all data
	// lazyfree-lazy-expire is unknown: the server does not reveal it
	//   fix: confirm in the server's settings that lazyfree-lazy-expire is yes, or allow CONFIG GET
}
