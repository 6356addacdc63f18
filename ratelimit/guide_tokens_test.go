package ratelimit_test

import (
	"context"
	"fmt"
	"log"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A tokensRecipe runs the section "Limit requests and tokens together".
type tokensRecipe struct {
	rdb              *memredis.Client
	requests, tokens *ratelimit.Limiter
}

func withTokensRecipe(t *testing.T, fn func(t *testing.T, r tokensRecipe)) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		requests, err := ratelimit.NewTokenBucket(rdb, "requests", ratelimit.PerMinute(60), nil)
		if err != nil {
			log.Fatal(err)
		}
		tokens, err := ratelimit.NewTokenBucket(rdb, "tokens", ratelimit.PerMinute(90_000), nil)
		require.NoError(t, err)
		fn(t, tokensRecipe{rdb, requests, tokens})
	})
}

func (r tokensRecipe) complete(ctx context.Context, callModel func(context.Context) (int, error)) error {
	requests, tokens := r.requests, r.tokens

	result, err := ratelimit.AllowAll(ctx, requests.For("acme"), tokens.ForN("acme", 4000)) // an estimate
	if err != nil {
		return err
	}
	if !result.Allowed {
		return fmt.Errorf("try again in %v", result.RetryAfter)
	}
	used, err := callModel(ctx) // your call, which reports its tokens
	if err != nil {
		return err // the estimate stays counted, so hanging up earns no free tokens
	}
	if err := result.SetCost(ctx, used); err != nil {
		log.Print(err) // the model's answer is still valid
	}
	return nil
}

func (r tokensRecipe) requireLeft(t *testing.T, requests, tokens int) {
	t.Helper()
	require.Equal(t, requests, peek(t, r.requests, "acme").Remaining, "requests")
	require.Equal(t, tokens, peek(t, r.tokens, "acme").Remaining, "tokens")
}

func TestGuideTokensSimultaneousCalls(t *testing.T) {
	withTokensRecipe(t, func(t *testing.T, r tokensRecipe) {
		answer := make(chan struct{})
		var calls sync.WaitGroup
		for range 30 {
			calls.Go(func() {
				_ = r.complete(ctx, func(context.Context) (int, error) { <-answer; return 1500, nil })
			})
		}
		synctest.Wait()
		r.requireLeft(t, 60-22, 90_000-22*4000) // The eight denied calls count in neither.
		close(answer)
		calls.Wait()
		r.requireLeft(t, 60-22, 90_000-22*1500)
	})
}

func TestGuideTokensDebt(t *testing.T) {
	withTokensRecipe(t, func(t *testing.T, r tokensRecipe) {
		model := func(context.Context) (int, error) { return 131_000, nil }
		require.NoError(t, r.complete(ctx, model))
		time.Sleep(29 * time.Second) // The debt and the next estimate take 30 seconds.
		require.ErrorContains(t, r.complete(ctx, model), "try again")
		time.Sleep(2 * time.Second)
		require.NoError(t, r.complete(ctx, model))
	})
}

func TestGuideTokensClientHangsUp(t *testing.T) {
	for modelErr, left := range map[error]int{nil: 88_500, context.Canceled: 86_000} {
		withTokensRecipe(t, func(t *testing.T, r tokensRecipe) {
			request, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			err := r.complete(request, func(context.Context) (int, error) { hangUp(); return 1500, modelErr })
			require.Equal(t, modelErr, err)
			r.requireLeft(t, 59, left)
		})
	}
}

func TestGuideTokensRedisFails(t *testing.T) {
	logged := redistest.CaptureLog(t)
	withTokensRecipe(t, func(t *testing.T, r tokensRecipe) {
		calls := 0
		model := func(context.Context) (int, error) { calls++; r.rdb.SetDown(true); return 1500, nil }
		require.NoError(t, r.complete(ctx, model))
		require.Contains(t, fmt.Sprint(logged.Lines()), "set the cost")
		require.ErrorIs(t, r.complete(ctx, model), ratelimit.ErrUnavailable)
		require.Equal(t, 1, calls)
	})
}
