package sharded_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// A board on 16 keys uses every node of a cluster.
func ExampleNew() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := sharded.New(rdb, "world", 16, nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := board.SetMany(ctx, map[string]float64{"alice": 500, "bob": 300}); err != nil {
		log.Fatal(err)
	}
	update, err := board.IncrementOnce(ctx, "carol", 400, "match:7")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("carol is number %d of %d\n", update.Rank, update.Total)
	// Output: carol is number 2 of 3
}

// The fastest runs of a season. The board expires 90 days after the last run.
func ExampleOptions() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := sharded.New(rdb, "season", 16, &sharded.Options{Order: ranking.LowestFirst, TTL: 90 * 24 * time.Hour})
	if err != nil {
		log.Fatal(err)
	}
	for player, seconds := range map[string]float64{"alice": 61, "bob": 59, "carol": 64} {
		if _, err := board.SetBest(ctx, player, seconds); err != nil {
			log.Fatal(err)
		}
	}
	entries, err := board.Top(ctx, 2)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 1. bob 59
	// 2. alice 61
}

// reshard copies a board whose writers are stopped. After an error, call it again.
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

// A board moves to a new name with another number of shards. The application then switches to that name.
// The idempotency keys of IncrementOnce are not copied, so drain your queue first.
func ExampleLeaderboard_All_resharding() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	from, err := sharded.New(rdb, "world", 4, nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := from.SetMany(ctx, map[string]float64{"alice": 500, "bob": 300}); err != nil {
		log.Fatal(err)
	}
	to, err := sharded.New(rdb, "world:2", 8, nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := reshard(ctx, from, to); err != nil {
		log.Fatal(err)
	}
	if err := from.Clear(ctx); err != nil {
		log.Fatal(err)
	}
	bob, err := to.Get(ctx, "bob")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("bob is still number %d of %d\n", bob.Rank, bob.Total)
	// Output: bob is still number 2 of 2
}
