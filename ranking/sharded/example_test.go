package sharded_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// A board on 16 keys uses every node of a cluster.
func ExampleNew() {
	m, err := miniredis.Run()
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, m.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	board, err := sharded.New(client, "world", 16, nil)
	if err != nil {
		log.Fatal(err)
	}
	for i, player := range []string{"alice", "bob", "carol"} {
		update, err := board.Set(ctx, player, float64(100*i))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(update.Rank, update.Total)
	}
	// Output:
	// 1 1
	// 1 2
	// 1 3
}

// The fastest runs of a season. The board expires 90 days after the last run.
func ExampleOptions() {
	m, err := miniredis.Run()
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, m.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	board, err := sharded.New(client, "season", 16, &sharded.Options{Order: ranking.LowestFirst, TTL: 90 * 24 * time.Hour})
	if err != nil {
		log.Fatal(err)
	}
	for player, seconds := range map[string]float64{"alice": 61.5, "bob": 59, "carol": 64} {
		if _, err := board.SetBest(ctx, player, seconds); err != nil {
			log.Fatal(err)
		}
	}
	top, err := board.Top(ctx, 2)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range top {
		fmt.Println(e.Rank, e.Member, e.Score)
	}
	carol, err := board.Get(ctx, "carol")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("carol is number", carol.Rank, "of", carol.Total)
	// Output:
	// 1 bob 59
	// 2 alice 61.5
	// carol is number 3 of 3
}

func reshard(ctx context.Context, from, to *sharded.Leaderboard) error {
	chunk := map[string]float64{}
	for entry, err := range from.All(ctx) {
		if err != nil {
			return err
		}
		chunk[entry.Member] = entry.Score
		if len(chunk) == 10_000 {
			if err := to.SetMany(ctx, chunk); err != nil {
				return err
			}
			clear(chunk)
		}
	}
	return to.SetMany(ctx, chunk)
}

// With its writers stopped, a board moves to a new name with another number of shards.
func ExampleLeaderboard_All_resharding() {
	m, err := miniredis.Run()
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, m.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	from, err := sharded.New(client, "world", 4, nil)
	if err != nil {
		log.Fatal(err)
	}
	to, err := sharded.New(client, "world:2", 8, nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := from.SetMany(ctx, map[string]float64{"alice": 500, "bob": 300}); err != nil {
		log.Fatal(err)
	}
	if err := reshard(ctx, from, to); err != nil {
		log.Fatal(err)
	}
	update, err := to.IncrementOnce(ctx, "alice", 1, "match:7")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(update.Score, update.Total)
	// Output: 501 2
}
