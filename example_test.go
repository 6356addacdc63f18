package redispatterns_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// All packages share one client. Here a rate limit protects a leaderboard.
func Example() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	limiter, err := ratelimit.NewTokenBucket(rdb, "scores", ratelimit.PerHour(2), nil)
	if err != nil {
		log.Fatal(err)
	}
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		result, err := limiter.Allow(ctx, "alice")
		if err != nil {
			log.Fatal(err)
		}
		if !result.Allowed {
			fmt.Println("alice sends too many scores")
			continue
		}
		update, err := board.Increment(ctx, "alice", 100)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("alice has", update.Score, "points")
	}
	// Output:
	// alice has 100 points
	// alice has 200 points
	// alice sends too many scores
}

func ExampleConnect() {
	ctx := context.Background()
	rdb, err := redispatterns.Connect(ctx, os.Getenv("REDIS_URL"))
	if err != nil {
		log.Fatal(err) // names the cause and the cure, never the password
	}
	defer rdb.Close()
}

// A client that is built by hand needs the settings that Connect applies.
func ExampleClient() {
	rdb := redis.NewClient(&redis.Options{
		Addr:                  "redis.example.com:6379",
		Username:              "app",
		Password:              os.Getenv("REDIS_PASSWORD"),
		TLSConfig:             &tls.Config{}, // set RootCAs for a private CA
		ContextTimeoutEnabled: true,
		DialerRetries:         1,
		PipelinePoolSize:      -1,
		ConnMaxIdleTime:       30 * time.Second,
	})
	defer rdb.Close()
	var _ redispatterns.Client = rdb
}

// Like many hosted services, memredis does not reveal its settings.
func ExampleCheck() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	findings, err := redispatterns.Check(ctx, rdb)
	if err != nil {
		log.Print(err)
	}
	for _, finding := range findings {
		fmt.Printf("%s\n  fix: %s\n", finding.Problem, finding.Fix)
	}
	// Output:
	// maxmemory-policy is unknown: the server does not reveal it
	//   fix: confirm in the server's settings that maxmemory-policy is noeviction, or allow CONFIG GET with +config|get in the ACL
	// appendonly is unknown: the server does not reveal it
	//   fix: confirm in the server's settings that appendonly is yes, or allow CONFIG GET with +config|get in the ACL; turn it on only while the server is running, because a restart that turns it on loses all data
	// lazyfree-lazy-expire is unknown: the server does not reveal it
	//   fix: confirm in the server's settings that lazyfree-lazy-expire is yes, or allow CONFIG GET with +config|get in the ACL
}

// Concurrent calls share round trips. The calls themselves stay as they are.
func ExampleBatch() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	if err := redispatterns.Batch(rdb); err != nil {
		log.Fatal(err)
	}
	board, err := ranking.New(rdb, "votes", nil)
	if err != nil {
		log.Fatal(err)
	}
	var voters sync.WaitGroup
	for range 20 {
		voters.Go(func() {
			if _, err := board.Increment(ctx, "alice", 1); err != nil {
				log.Fatal(err)
			}
		})
	}
	voters.Wait()

	entry, err := board.Get(ctx, "alice")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("alice has", entry.Score, "votes")
	// Output: alice has 20 votes
}
