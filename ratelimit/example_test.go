package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func ExampleLimiter_Allow() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	limiter, err := ratelimit.NewSlidingWindow(rdb, "invite", ratelimit.PerHour(2), nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		result, err := limiter.Allow(ctx, "user42")
		switch {
		case err != nil: // no decision, because Redis is unavailable
			log.Fatal(err)
		case !result.Allowed:
			fmt.Println("denied, try again in", result.RetryAfter.Round(time.Minute))
		default:
			fmt.Println("allowed,", result.Remaining, "left")
		}
	}
	// Output:
	// allowed, 1 left
	// allowed, 0 left
	// denied, try again in 1h0m0s
}

// A quota for the calendar month, which begins at midnight in Tokyo.
func ExampleNewFixedWindow() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	tokyo, err := time.LoadLocation("Asia/Tokyo")
	if err != nil {
		log.Fatal(err)
	}
	exports, err := ratelimit.NewFixedWindow(rdb, "export", ratelimit.Monthly(100, tokyo), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := exports.AllowN(ctx, "user42", 30)
	if err != nil {
		log.Fatal(err)
	}
	renewal := time.Now().Add(result.ResetAfter).Round(time.Hour).In(tokyo)
	fmt.Println(result.Remaining, "exports left until day", renewal.Day(), "at", renewal.Format("15:04 MST"))
	// Output: 70 exports left until day 1 at 00:00 JST
}

func ExampleNewSlidingCounter() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewSlidingCounter(rdb, "api", ratelimit.PerHour(5000), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := limiter.Allow(context.Background(), "user42")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Remaining, "of", result.Limit, "requests left")
	// Output: 4999 of 5000 requests left
}

func ExampleNewTokenBucket() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	// Three at once, and then one every ten minutes.
	limiter, err := ratelimit.NewTokenBucket(rdb, "sms", ratelimit.Limit{Events: 6, Per: time.Hour, Burst: 3}, nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 4 {
		result, err := limiter.Allow(context.Background(), "user42")
		if err != nil {
			log.Fatal(err)
		}
		if result.Allowed {
			fmt.Println("sent")
		} else {
			fmt.Println("the next message fits in", result.RetryAfter.Round(time.Minute))
		}
	}
	// Output:
	// sent
	// sent
	// sent
	// the next message fits in 10m0s
}

// Each plan has a limit per minute and a quota for the calendar month.
func ExampleNewRules() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	type plan struct{ perMinute, perMonth ratelimit.Limit }
	plans := map[string]plan{ // by account; others have the limits of the rules
		"acme":      {ratelimit.PerMinute(600), ratelimit.Monthly(1_000_000, time.UTC)},
		"in-house":  {ratelimit.PerMinute(6000), ratelimit.Unlimited},
		"suspended": {ratelimit.PerMinute(0), ratelimit.Limit{}},
	}
	limiter, err := ratelimit.NewRules(rdb, "plans", []ratelimit.Rule{
		{Name: "minute", Limit: ratelimit.PerMinute(60), LimitFor: func(_ context.Context, account string) (ratelimit.Limit, error) {
			return plans[account].perMinute, nil
		}},
		{Name: "month", Limit: ratelimit.Monthly(10_000, time.UTC), LimitFor: func(_ context.Context, account string) (ratelimit.Limit, error) {
			return plans[account].perMonth, nil
		}},
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, account := range []string{"free", "acme", "in-house", "suspended"} {
		result, err := limiter.Allow(ctx, account)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: %d of %d requests left\n", account, result.Remaining, result.Limit)
	}
	// Output:
	// free: 59 of 60 requests left
	// acme: 599 of 600 requests left
	// in-house: 5999 of 6000 requests left
	// suspended: 0 of 0 requests left
}

// A user has several limits. The result shows how much is left of each.
func ExampleRule() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewRules(rdb, "mail", []ratelimit.Rule{
		{Name: "second", Limit: ratelimit.PerSecond(5), Algorithm: ratelimit.TokenBucket},
		{Name: "minute", Limit: ratelimit.PerMinute(60), Algorithm: ratelimit.SlidingCounter}, // the default
		{Name: "hour", Limit: ratelimit.PerHour(500), Algorithm: ratelimit.FixedWindow},
		{Name: "day", Limit: ratelimit.Daily(2000, time.UTC)},
		{Name: "week", Limit: ratelimit.Weekly(5000, time.UTC)},
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := limiter.AllowN(context.Background(), "user42", 4)
	if err != nil {
		log.Fatal(err)
	}
	for _, rule := range result.Rules {
		fmt.Printf("%d of %d left this %s\n", rule.Remaining, rule.Limit, rule.Name)
	}
	// Output:
	// 1 of 5 left this second
	// 56 of 60 left this minute
	// 496 of 500 left this hour
	// 1996 of 2000 left this day
	// 4996 of 5000 left this week
}

// Paying customers have a higher limit.
func ExampleLimitFunc() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	paying := map[string]bool{"acme": true}
	limiter, err := ratelimit.NewTokenBucket(rdb, "customer", ratelimit.PerMinute(10), &ratelimit.Options{
		LimitFor: func(_ context.Context, customer string) (ratelimit.Limit, error) {
			if paying[customer] {
				return ratelimit.PerMinute(1000), nil
			}
			return ratelimit.Limit{}, nil // the limit above
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, customer := range []string{"acme", "visitor"} {
		result, err := limiter.Allow(context.Background(), customer)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(customer, "may send", result.Limit, "requests a minute")
	}
	// Output:
	// acme may send 1000 requests a minute
	// visitor may send 10 requests a minute
}

// A customer uses up the free plan and upgrades.
func ExampleLimiter_WithLimit() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(10), &ratelimit.Options{Namespace: "shop:"})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := limiter.AllowN(ctx, "acme", 10); err != nil {
		log.Fatal(err)
	}
	result, err := limiter.WithLimit(ratelimit.PerHour(1000)).Allow(ctx, "acme")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Remaining, "requests left after the upgrade")
	// Output: 989 requests left after the upgrade
}

// The tokens of a language model are charged when the call is over.
func ExampleResult_SetCost() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	tokens, err := ratelimit.NewTokenBucket(rdb, "tokens", ratelimit.Limit{Events: 9000, Per: 30 * 24 * time.Hour}, nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := tokens.AllowN(ctx, "acme", 2000) // an estimate
	switch {
	case err != nil:
		log.Fatal(err)
	case result.RetryAfter == ratelimit.Never:
		log.Fatal("the prompt is too long for the plan")
	case !result.Allowed:
		log.Fatal("try again in ", result.RetryAfter)
	}
	used := 5500 // the model reports it
	if err := result.SetCost(ctx, used); err != nil {
		log.Print(err)
	}
	now, err := tokens.Peek(ctx, "acme")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(now.Remaining, "tokens left")
	// Output: 3500 tokens left
}

func ExampleLimiter_WaitN() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	uploads, err := ratelimit.NewTokenBucket(rdb, "upload", ratelimit.PerSecond(100), nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, megabytes := range []int{100, 5} { // the second upload waits for up to 50 ms
		if _, err := uploads.WaitN(context.Background(), "user42", megabytes); err != nil {
			log.Fatal(err)
		}
		fmt.Println("uploading", megabytes, "MB")
	}
	// Output:
	// uploading 100 MB
	// uploading 5 MB
}

func ExampleLimiter_Reset() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	limiter, err := ratelimit.NewSlidingWindow(rdb, "password", ratelimit.PerHour(3), nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := limiter.AllowN(ctx, "user42", 3); err != nil {
		log.Fatal(err)
	}
	if err := limiter.Reset(ctx, "user42"); err != nil { // the support has verified the user
		log.Fatal(err)
	}
	result, err := limiter.Peek(ctx, "user42")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Remaining, "attempts left")
	// Output: 3 attempts left
}

// Five failed logins in a minute lock an account out for a quarter of an hour.
func ExampleOptions_blockFor() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	checkPassword := func(_, password string) bool { return password == "secret" }
	logins, err := ratelimit.NewSlidingWindow(rdb, "login", ratelimit.PerMinute(5), &ratelimit.Options{
		BlockFor: 15 * time.Minute,
	})
	if err != nil {
		log.Fatal(err)
	}
	login := func(account, password string) error {
		attempt, err := logins.Allow(ctx, account)
		if err != nil {
			return err
		}
		if !attempt.Allowed {
			return fmt.Errorf("locked out for %v", attempt.RetryAfter)
		}
		if !checkPassword(account, password) { // your own check
			return errors.New("wrong password")
		}
		// Reset forgets the attempts, and lifts a block that parallel logins caused.
		if err := logins.Reset(context.WithoutCancel(ctx), account); err != nil {
			log.Print(err) // the password was right all the same
		}
		return nil
	}
	for range 5 {
		_ = login("alice", "guess")
	}
	fmt.Println(login("alice", "secret"))
	// Output: locked out for 15m0s
}

func ExampleAllowAll() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	users, err := ratelimit.NewSlidingCounter(rdb, "user", ratelimit.PerMinute(60), nil)
	if err != nil {
		log.Fatal(err)
	}
	orgs, err := ratelimit.NewSlidingCounter(rdb, "org", ratelimit.PerMinute(600), nil)
	if err != nil {
		log.Fatal(err)
	}
	result, err := ratelimit.AllowAll(ctx, users.For("alice"), orgs.For("acme"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Remaining, "of", result.Limit, "requests left in the tighter limit")
	// Output: 59 of 60 requests left in the tighter limit
}

// A message counts against its sender and each recipient.
func ExampleTarget() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()

	messages, err := ratelimit.NewSlidingWindow(rdb, "messages", ratelimit.PerHour(10), nil)
	if err != nil {
		log.Fatal(err)
	}
	targets := []ratelimit.Target{messages.For("from alice")}
	for _, recipient := range []string{"bob", "carol"} {
		targets = append(targets, messages.WithLimit(ratelimit.PerHour(3)).For("to "+recipient))
	}
	result, err := ratelimit.AllowAll(ctx, targets...)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Remaining, "more such messages fit")
	// Output: 2 more such messages fit
}

// Two requests arrive while Redis is unavailable, and the limit is one.
func ExampleFailurePolicy() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	rdb.SetDown(true)

	for _, policy := range []struct {
		name  string
		value ratelimit.FailurePolicy
	}{
		{"FailWithError", ratelimit.FailWithError},
		{"FailOpen", ratelimit.FailOpen},
		{"FailClosed", ratelimit.FailClosed},
		{"FailLocal", ratelimit.FailLocal},
	} {
		limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(1), &ratelimit.Options{
			Timeout:   50 * time.Millisecond,
			OnFailure: policy.value,
		})
		if err != nil {
			log.Fatal(err)
		}
		var outcomes []string
		for range 2 {
			switch result, err := limiter.Allow(context.Background(), "user42"); {
			case err != nil:
				outcomes = append(outcomes, "error")
			case result.Allowed:
				outcomes = append(outcomes, "allowed")
			default:
				outcomes = append(outcomes, "denied")
			}
		}
		fmt.Println(policy.name+":", strings.Join(outcomes, ", "))
	}
	// Output:
	// FailWithError: error, error
	// FailOpen: allowed, allowed
	// FailClosed: denied, denied
	// FailLocal: allowed, denied
}

// An observer sees each decision and who made it, for logs or metrics.
func ExampleOptions_observe() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerHour(1), &ratelimit.Options{
		DenyCache: 10_000,
		OnFailure: ratelimit.FailOpen,
		Observe: func(_ context.Context, e ratelimit.Event) {
			fmt.Printf("%s %s: allowed is %t, ", e.Name, e.Key, e.Result.Allowed)
			switch e.Result.Source {
			case ratelimit.FromRedis:
				fmt.Println("says Redis")
			case ratelimit.FromDenyCache:
				fmt.Println("says the deny cache")
			case ratelimit.FromFailurePolicy:
				fmt.Println("says the failure policy")
				log.Printf("Redis failed after %v: %v", e.Took, e.Err)
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, user := range []string{"alice", "alice", "alice", "bob"} {
		rdb.SetDown(user == "bob")
		if _, err := limiter.Allow(context.Background(), user); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// api alice: allowed is true, says Redis
	// api alice: allowed is false, says Redis
	// api alice: allowed is false, says the deny cache
	// api bob: allowed is true, says the failure policy
}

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

// Three batches of 60 mails meet a limit of 100.
func ExampleLimiter_AllowAtMost() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()

	limiter, err := ratelimit.NewSlidingWindow(rdb, "mail", ratelimit.PerHour(100), nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		n, _, err := limiter.AllowAtMost(context.Background(), "acme", 60)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("send", n)
	}
	// Output:
	// send 60
	// send 40
	// send 0
}
