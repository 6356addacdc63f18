package main

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
)

func Example() {
	rdb := memredis.New()
	defer rdb.Close()
	ctx := context.Background()
	g, err := newGame(rdb)
	if err != nil {
		fmt.Println(err)
		return
	}
	if err := g.play(ctx); err != nil {
		fmt.Println(err)
	}
	if err := g.awardPrizes(ctx, time.Now().AddDate(0, 0, 7)); err != nil { // a week later
		fmt.Println(err)
	}
	// Output:
	// player:2 is number 1 of 1 this week
	// player:1 is number 1 of 2 this week
	// player:1 is number 1 of 2 this week
	// 1. Alice 120
	// 2. Bob 90
	// friend 1: player:1 has 120 points
	// friend 2: player:2 has 90 points
	// today's number 1: player:1
	// today's number 2: player:2
	// prize 1 for player:1
	// prize 2 for player:2
}

// A match counts once in each window, however often and whenever it is reported within a day.
func TestFinishCountsOnce(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		g, err := newGame(s.Client(t))
		require.NoError(t, err)
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		require.Error(t, finish(gone, g.scores, "player:1", 120, "match:1"))
		var reports sync.WaitGroup
		for range 3 {
			reports.Go(func() { assert.NoError(t, finish(t.Context(), g.scores, "player:1", 120, "match:1")) })
		}
		reports.Wait()
		time.Sleep(23 * time.Hour) // into the next day in Tokyo
		require.NoError(t, finish(t.Context(), g.scores, "player:1", 120, "match:1"))

		standings, err := g.scores.Get(t.Context(), "player:1")
		require.NoError(t, err)
		require.NotContains(t, standings, ranking.Daily)
		require.EqualValues(t, 120, standings[ranking.Weekly].Score)
		require.EqualValues(t, 120, standings[ranking.AllTime].Score)
	})
}
