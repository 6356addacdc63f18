package guides_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// The Go blocks of README.md.

func limitAPI(t *testing.T, redisURL string, mux *http.ServeMux, api http.Handler) error {
	ctx := t.Context()
	rdb, err := redispatterns.Connect(ctx, redisURL) // one server, Sentinel or Cluster
	if err != nil {
		return err
	}
	limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerHour(100), nil)
	if err != nil {
		return err
	}
	limited := limiter.Middleware(ratelimit.ClientIP(), nil)
	mux.Handle("/api/", limited(api)) // at most 100 requests per IP address in any hour, then 429
	t.Cleanup(func() { _ = rdb.Close() })
	return nil
}

func TestLimitAPI(t *testing.T) {
	mux, api := http.NewServeMux(), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	server, start := redistest.Mini(t).Mini, time.Date(2026, time.March, 7, 12, 30, 0, 0, time.UTC)
	require.NoError(t, limitAPI(t, server.Addr(), mux, api))
	allowedAfter := func(d time.Duration, address string) (allowed int) {
		server.SetTime(start.Add(d))
		for range 110 { // with room for calls that time out on a busy machine
			request, response := httptest.NewRequest(http.MethodGet, "/api/orders", nil), httptest.NewRecorder()
			request.RemoteAddr = address + ":1234"
			mux.ServeHTTP(response, request)
			switch response.Code {
			case http.StatusOK:
				allowed++
			case http.StatusTooManyRequests:
				require.NotEmpty(t, response.Header().Get("Retry-After"))
				return allowed
			}
		}
		require.Fail(t, "no request was denied")
		return allowed
	}
	require.InDelta(t, 98, allowedAfter(0, "192.0.2.1"), 2)
	require.Zero(t, allowedAfter(time.Hour-time.Second, "192.0.2.1"), "neither a refill nor a new hour of the clock allows more")
	require.InDelta(t, 98, allowedAfter(time.Hour-time.Second, "192.0.2.2"), 2)
}

func score(ctx context.Context, board *ranking.Leaderboard) error {
	update, err := board.Increment(ctx, "player:alice", 100)
	if err != nil {
		return err
	}
	fmt.Printf("alice is number %d of %d\n", update.Rank, update.Total)
	return nil
}

func TestScore(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		board, err := ranking.New(rdb, "game", nil)
		require.NoError(t, err)
		require.NoError(t, board.SetMany(t.Context(), map[string]float64{"player:bob": 150}))
		play := func() error { return score(t.Context(), board) }
		require.Equal(t, "alice is number 2 of 2\n", printed(t, play))
		require.Equal(t, "alice is number 1 of 2\n", printed(t, play))
		rdb.SetDown(true)
		require.Error(t, play())
	})
}

func sendInvoice(ctx context.Context, locks *lock.Locker) error {
	send := func(_ context.Context, invoice string) error {
		fmt.Println("sending", invoice)
		return nil
	}
	err := lock.Do(ctx, locks.Mutex("invoice:42").Lock, func(ctx context.Context, _ *lock.Lease) error {
		return send(ctx, "42") // ctx is canceled if the lock is lost
	})
	return err
}

func TestSendInvoice(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		locks, err := lock.New(rdb, nil)
		require.NoError(t, err)
		defer locks.Close()
		held, err := locks.Mutex("invoice:42").Lock(t.Context())
		require.NoError(t, err)
		began, released := time.Now(), make(chan error, 1)
		time.AfterFunc(time.Minute, func() { released <- held.Release(t.Context()) })
		require.Equal(t, "sending 42\n", printed(t, func() error { return sendInvoice(t.Context(), locks) }))
		require.Equal(t, time.Minute, time.Since(began), "it waits for the holder")
		require.NoError(t, <-released)
	})
}
