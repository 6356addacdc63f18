package main

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestOnlyUsedTokensCount(t *testing.T) {
	t.Parallel()
	rdb, redis := apptest.Redis(t)
	redis.SetTime(time.Now()) // the bucket does not refill
	handler, err := newGateway(rdb)
	require.NoError(t, err)
	customer := apptest.Serve(t, handler).Browser(t)
	customer.Header.Set("X-Customer", "acme")
	complete := func(maxTokens int) int {
		status, _ := customer.Send(t, "POST", "/complete", "application/json", fmt.Sprintf(`{"text":"hello, you","max_tokens":%d}`, maxTokens))
		return status
	}
	for range 3 {
		require.Equal(t, http.StatusOK, complete(80_000))
	}
	require.Equal(t, http.StatusTooManyRequests, complete(89_998))
	require.Equal(t, http.StatusRequestEntityTooLarge, complete(100_000))
	require.Equal(t, http.StatusBadRequest, complete(0))
	require.Equal(t, http.StatusBadRequest, complete(math.MaxInt))
	customer.Header.Del("X-Customer")
	require.Equal(t, http.StatusUnauthorized, complete(1))
}

func TestHangingUpKeepsTheEstimate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		requests, err := ratelimit.NewTokenBucket(rdb, "requests", ratelimit.PerMinute(60), nil)
		require.NoError(t, err)
		tokens, err := ratelimit.NewTokenBucket(rdb, "tokens", ratelimit.PerMinute(90_000), nil)
		require.NoError(t, err)
		ctx, hangUp := context.WithCancel(t.Context())
		defer hangUp()
		g := gateway{requests, tokens, func(ctx context.Context, _ prompt) (string, int, error) {
			hangUp()
			return "", 0, ctx.Err()
		}}

		r := httptest.NewRequestWithContext(ctx, "POST", "/complete", strings.NewReader(`{"max_tokens":4000}`))
		r.Header.Set("X-Customer", "acme")
		g.complete(httptest.NewRecorder(), r)
		left, err := tokens.Peek(t.Context(), "acme")
		require.NoError(t, err)
		require.Equal(t, 86_000, left.Remaining)
	})
}
