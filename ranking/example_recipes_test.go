package ranking_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ranking"
)

// connectAt returns a client of a new server whose clock stands still, and a function that closes both.
func connectAt(now time.Time) (redis.UniversalClient, func()) {
	server := must(miniredis.Run())
	server.SetTime(now)
	rdb := must(redispatterns.Connect(context.Background(), server.Addr()))
	return rdb, func() { _ = rdb.Close(); server.Close() }
}

// awardPrizes pays the top three of the last week whose ranks are final.
func awardPrizes(ctx context.Context, scores *ranking.Windows, now time.Time, pay func(id string, winner ranking.Entry) error) error {
	settled := now.Add(-5 * time.Minute) // longer ago than Window.Late
	year, week := settled.UTC().AddDate(0, 0, -7).ISOWeek()
	for winner, err := range scores.BoardBefore(ranking.Weekly, settled).All(ctx) {
		if err != nil {
			return err
		}
		if winner.Rank > 3 { // with ties, more than three players can win
			break
		}
		if err := pay(fmt.Sprintf("%d-W%02d:%s", year, week, winner.Member), winner); err != nil {
			return err
		}
	}
	return nil
}

// The job may run at any time and any number of times: each prize has an idempotency key.
func ExampleWindows_BoardBefore_idempotentPrizes() {
	ctx, monday := context.Background(), time.Date(2026, 8, 10, 0, 0, 0, 0, time.UTC)
	rdb, stop := connectAt(monday)
	defer stop()
	scores, err := ranking.NewWindows(rdb, "contest", []ranking.Window{
		{Period: ranking.Weekly, Keep: 28 * 24 * time.Hour},
	}, &ranking.Options{Ties: ranking.Competition})
	if err != nil {
		log.Fatal(err)
	}
	for player, points := range map[string]float64{"alice": 90, "bob": 70, "carol": 70, "dave": 20} {
		if _, err := scores.Increment(ctx, monday.Add(-time.Hour), player, points); err != nil {
			log.Fatal(err)
		}
	}
	paid := map[string]bool{} // in production, a unique column
	for _, after := range []time.Duration{0, time.Hour, 48 * time.Hour} {
		err := awardPrizes(ctx, scores, monday.Add(after), func(id string, winner ranking.Entry) error {
			if !paid[id] {
				paid[id] = true
				fmt.Println(after, id, winner.Rank)
			}
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// 1h0m0s 2026-W32:alice 1
	// 1h0m0s 2026-W32:carol 2
	// 1h0m0s 2026-W32:bob 2
}

// A rolling board is the sum of today and the six days before.
func ExampleLeaderboard_Merge_lastSevenDays() {
	ctx, now := context.Background(), time.Date(2026, 8, 10, 12, 0, 0, 0, time.UTC)
	rdb, stop := connectAt(now)
	defer stop()
	history := must(ranking.NewWindows(rdb, "{arcade}", []ranking.Window{{Period: ranking.Daily, Late: 240 * time.Hour}}, nil))
	for ago := range 10 {
		must(history.Increment(ctx, now.AddDate(0, 0, -ago), "alice", 1))
	}

	scores, err := ranking.NewWindows(rdb, "{arcade}", []ranking.Window{{Period: ranking.Daily, Keep: 7 * 24 * time.Hour}}, nil)
	if err != nil {
		log.Fatal(err)
	}
	lastSeven, err := ranking.New(rdb, "{arcade}:last7", nil)
	if err != nil {
		log.Fatal(err)
	}
	var days []*ranking.Leaderboard
	for ago := range 7 { // the day before tomorrow is today
		days = append(days, scores.BoardBefore(ranking.Daily, now.AddDate(0, 0, 1-ago)))
	}
	if err := lastSeven.Merge(ctx, ranking.Sum, days...); err != nil {
		log.Fatal(err)
	}
	printEntries(must(lastSeven.Top(ctx, 10)))
	// Output: 1 alice 7
}

func ExampleLeaderboard_CountBetween_percentile() {
	ctx := context.Background()
	rdb, stop := connectAt(time.Now())
	defer stop()
	board := must(ranking.New(rdb, "game", nil))
	for i := range 100 {
		must(board.Set(ctx, fmt.Sprint("player:", i), float64(i)))
	}

	standing, err := board.Get(ctx, "player:97")
	if err != nil {
		log.Fatal(err)
	}
	atLeastAsGood, err := board.CountBetween(ctx, standing.Score, math.Inf(1))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("top %.0f %%\n", math.Ceil(100*float64(atLeastAsGood)/float64(standing.Total)))
	// Output: top 3 %
}

func ExampleLeaderboard_IncrementMany() {
	ctx := context.Background()
	rdb, stop := connectAt(time.Now())
	defer stop()
	board := must(ranking.New(rdb, "rating", nil))
	if err := board.IncrementMany(ctx, map[string]float64{"alice": 16, "bob": -16}); err != nil {
		log.Fatal(err)
	}
	rank, err := board.RankOf(ctx, 0)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("a newcomer would be number", rank)
	// Output: a newcomer would be number 2
}

// An existing sorted set is copied to a board with other options.
func ExampleLeaderboard_Replace() {
	ctx := context.Background()
	rdb, stop := connectAt(time.Now())
	defer stop()
	rdb.ZAdd(ctx, "highscores", redis.Z{Member: "alice", Score: 5}, redis.Z{Member: "bob", Score: 5})

	src, err := ranking.New(rdb, "highscores", &ranking.Options{NoPrefix: true})
	if err != nil {
		log.Fatal(err)
	}
	dst, err := ranking.New(rdb, "game", &ranking.Options{Ties: ranking.EarliestFirst, Timeout: 30 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	if err := dst.Replace(ctx, src.All(ctx)); err != nil {
		log.Fatal(err)
	}
	printEntries(must(dst.Top(ctx, 10)))

	_, err = must(ranking.New(rdb, "game", nil)).Top(ctx, 10) // without EarliestFirst
	fmt.Println(errors.Is(err, ranking.ErrMismatch))
	// Output:
	// 1 bob 5
	// 2 alice 5
	// true
}

func ExampleWindow_weekStart() {
	ctx, sunday := context.Background(), time.Date(2026, 8, 9, 0, 0, 0, 0, time.UTC)
	rdb, stop := connectAt(sunday)
	defer stop()
	scores, err := ranking.NewWindows(rdb, "game", []ranking.Window{{Period: ranking.Weekly, WeekStart: new(time.Sunday)}}, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, at := range []time.Time{sunday.AddDate(0, 0, -1), sunday, sunday.AddDate(0, 0, 1)} {
		fmt.Println(at.Weekday(), must(scores.Increment(ctx, at, "alice", 1))[ranking.Weekly].Score)
	}
	// Output:
	// Saturday 1
	// Sunday 1
	// Monday 2
}
