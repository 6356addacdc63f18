package ratelimit_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"time"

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
	rdb, stop := connect()
	defer stop()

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
	fmt.Println(result.Remaining, err)
	// Output: 19 <nil>
}

func ExampleSpec_Set() {
	spec := ratelimit.Spec{Limit: ratelimit.PerMinute(100)} // the default
	flags := flag.NewFlagSet("api", flag.ExitOnError)
	flags.Var(&spec, "limit", "requests per client")
	err := flags.Parse([]string{"-limit", "5 per 15 minutes"})
	fmt.Println(spec, err)

	err = spec.Set("unlimited") // from an environment variable, say
	fmt.Println(spec, err)
	// Output:
	// 5/15m <nil>
	// unlimited <nil>
}

// Packages for YAML, TOML and environment variables call these methods.
func ExampleSpec_UnmarshalText() {
	var spec ratelimit.Spec
	if err := spec.UnmarshalText([]byte("1k per month")); err != nil {
		log.Fatal(err)
	}
	text, err := spec.MarshalText()
	fmt.Printf("%q %q %v\n", text, spec.Schedule, err)
	// Output: "1000/month UTC" "month UTC" <nil>
}

// A Spec also reads JSON that was written for a Limit.
func ExampleSpec_UnmarshalJSON() {
	var spec ratelimit.Spec
	err := spec.UnmarshalJSON([]byte(`{"Events": 10, "Per": 1000000000, "Burst": 0}`))
	fmt.Println(spec, err)
	// Output: 10/s <nil>
}

func ExampleLimit_StartingAt() {
	rdb, stop := connect() // on 9 August, at noon
	defer stop()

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
	fmt.Println("renews in", result.ResetAfter.Round(time.Hour).Hours()/24, "days", err)
	// Output: renews in 5.5 days <nil>
}
