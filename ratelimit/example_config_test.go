package ratelimit_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func ExampleParseLimit() {
	for _, text := range []string{"100 per minute", "10r/s burst=20", "1,000/month asia/tokyo", "100"} {
		limit, err := ratelimit.ParseLimit(text)
		if err != nil {
			fmt.Println(err)
			continue
		}
		fmt.Println(limit.String())
	}
	// Output:
	// 100/min
	// 10/s burst 20
	// 1000/month Asia/Tokyo
	// ratelimit: parse limit "100": a limit needs a number of events and a period, such as "100/min"
}

func ExampleSpec() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	var config struct {
		API ratelimit.Spec `json:"api"`
	}
	if err := json.Unmarshal([]byte(`{"api": "10/s burst 20"}`), &config); err != nil {
		log.Fatal(err)
	}
	limiter, err := ratelimit.NewTokenBucket(rdb, "api", config.API.Limit, nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := limiter.Allow(context.Background(), "user42")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Remaining, "more requests fit at once")
	// Output: 19 more requests fit at once
}

func ExampleSpec_Set() {
	spec := ratelimit.Spec{Limit: ratelimit.PerMinute(100)} // the default
	flags := flag.NewFlagSet("api", flag.ExitOnError)
	flags.Var(&spec, "limit", "requests per client")
	if err := flags.Parse([]string{"-limit", "5 per 15 minutes"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println("from the flag:", spec)

	if err := spec.Set("unlimited"); err != nil { // such as os.Getenv("LIMIT")
		log.Fatal(err)
	}
	fmt.Println("from the environment:", spec)
	// Output:
	// from the flag: 5/15m
	// from the environment: unlimited
}

// Packages for YAML, TOML and environment variables call this method.
func ExampleSpec_UnmarshalText() {
	var spec ratelimit.Spec
	if err := spec.UnmarshalText([]byte("1k per month")); err != nil {
		log.Fatal(err)
	}
	fmt.Println(spec.Events, "events in each", spec.Schedule)
	// Output: 1000 events in each month UTC
}

// A customer's quota renews on the day on which they subscribed.
func ExampleLimit_StartingAt() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	subscribed := map[string]time.Time{"acme": time.Date(2026, 1, 15, 0, 0, 0, 0, time.UTC)}
	quota := ratelimit.Monthly(1000, time.UTC)
	limiter, err := ratelimit.NewFixedWindow(rdb, "quota", quota, &ratelimit.Options{
		LimitFor: func(_ context.Context, customer string) (ratelimit.Limit, error) {
			if since, ok := subscribed[customer]; ok {
				return quota.StartingAt(since), nil
			}
			return quota, nil
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	result, err := limiter.Allow(context.Background(), "acme")
	if err != nil {
		log.Fatal(err)
	}
	renewal := time.Now().Add(result.ResetAfter).Round(time.Hour).UTC()
	fmt.Println("the quota renews on day", renewal.Day())
	// Output: the quota renews on day 15
}
