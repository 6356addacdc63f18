package ratelimit_test

import (
	"context"
	"fmt"
	"log"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A call of a language model counts as one request, and as many tokens as it has used.
func ExampleLimiter_ForN() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	requests, err := ratelimit.NewAnchoredWindow(rdb, "requests", ratelimit.PerHour(60), nil)
	if err != nil {
		log.Fatal(err)
	}
	tokens, err := ratelimit.NewAnchoredWindow(rdb, "tokens", ratelimit.PerHour(90_000), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := ratelimit.AllowAll(ctx, requests.For("acme"), tokens.ForN("acme", 4000)) // an estimate
	if err == nil && result.Allowed {
		err = result.SetCost(ctx, 2500) // the actual tokens; it is still one request
	}
	if err != nil {
		log.Fatal(err)
	}

	requestsLeft, err := requests.Peek(ctx, "acme")
	if err != nil {
		log.Fatal(err)
	}
	tokensLeft, err := tokens.Peek(ctx, "acme")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(requestsLeft.Remaining, "requests and", tokensLeft.Remaining, "tokens are left")
	// Output: 59 requests and 87500 tokens are left
}
