// Ranking is the shortest program with a leaderboard. It needs a Redis on localhost.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ranking"
)

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	update, err := board.Increment(context.Background(), "player:alice", 100)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("alice is number %d of %d\n", update.Rank, update.Total)
}
