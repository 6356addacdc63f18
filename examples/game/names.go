package main

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ranking"
)

// join stores the name that others see. A player can change it without losing a score.
func (g game) join(ctx context.Context, player, name string) error {
	return g.rdb.HSet(ctx, "names", player, name).Err()
}

func showTop(ctx context.Context, rdb redis.UniversalClient, board *ranking.Leaderboard) error {
	entries, err := board.Top(ctx, 10)
	if err != nil || len(entries) == 0 {
		return err
	}
	players := make([]string, len(entries))
	for i, e := range entries {
		players[i] = e.Member
	}
	names, err := rdb.HMGet(ctx, "names", players...).Result()
	if err != nil {
		return err
	}
	for i, e := range entries {
		fmt.Printf("%d. %v %.0f\n", e.Rank, names[i], e.Score)
	}
	return nil
}
