package guides_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// The first Go blocks of the guides to rate limits, leaderboards and locks.

func allow(ctx context.Context, limiter *ratelimit.Limiter) error {
	result, err := limiter.Allow(ctx, "alice")
	switch {
	case err != nil:
		return err // no decision, for example because Redis is down
	case !result.Allowed:
		return fmt.Errorf("try again in %v", result.RetryAfter)
	}
	return nil
}

func TestAllow(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		limiter, err := ratelimit.NewSlidingWindow(rdb, "guide", ratelimit.PerMinute(1), nil)
		require.NoError(t, err)
		require.NoError(t, allow(t.Context(), limiter))
		require.EqualError(t, allow(t.Context(), limiter), "try again in 1m0s")
		rdb.SetDown(true)
		require.ErrorIs(t, allow(t.Context(), limiter), ratelimit.ErrUnavailable)
	})
}

func showTop(ctx context.Context, board *ranking.Leaderboard) error {
	entries, err := board.Top(ctx, 10)
	if err != nil {
		return err
	}
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	return nil
}

func TestShowTop(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		board, err := ranking.New(rdb, "game", nil)
		require.NoError(t, err)
		require.NoError(t, board.SetMany(t.Context(), map[string]float64{"player:alice": 120, "player:bob": 90}))
		require.Equal(t, "1. player:alice 120\n2. player:bob 90\n", printed(t, func() error { return showTop(t.Context(), board) }))
	})
}

func waitForLock(ctx context.Context, locks *lock.Locker, write func(context.Context, *lock.Lease) error) error {
	mutex := locks.Mutex("report")
	err := lock.Do(ctx, lock.Within(5*time.Second, mutex.Lock), write)
	return err
}

func showStatus(ctx context.Context, locks *lock.Locker) error {
	status, err := locks.Mutex("report").Status(ctx)
	if err != nil {
		return err
	}
	fmt.Println(status.Holders, "holder,", status.Waiters, "waiters")
	return nil
}

func TestWaitForLock(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		locks, err := lock.New(rdb, nil)
		require.NoError(t, err)
		defer locks.Close()
		write := func(ctx context.Context, _ *lock.Lease) error { return showStatus(ctx, locks) }
		require.Equal(t, "1 holder, 0 waiters\n", printed(t, func() error { return waitForLock(t.Context(), locks, write) }))

		_, err = locks.Mutex("report").Lock(t.Context())
		require.NoError(t, err)
		began := time.Now()
		require.ErrorIs(t, waitForLock(t.Context(), locks, write), lock.ErrNotAcquired)
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}
