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
)

// The Go blocks of README.md.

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
