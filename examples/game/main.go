// Game keeps the scores of a game: a board for the day, which begins at 05:00 in Tokyo, one for the
// week and one of all time. It needs a Redis on localhost.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ranking"
)

type game struct {
	rdb    redis.UniversalClient
	scores *ranking.Windows
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	g, err := newGame(rdb)
	if err != nil {
		log.Fatal(err)
	}
	if err := g.play(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func newGame(rdb redis.UniversalClient) (game, error) {
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	if err != nil {
		return game{}, err
	}
	const fiveOClock = 5 * time.Hour
	scores, err := ranking.NewWindows(rdb, "arcade", []ranking.Window{
		{Period: ranking.Daily, Location: tokyo, DayStart: fiveOClock},
		{Period: ranking.Weekly, Location: tokyo, DayStart: fiveOClock, Keep: 28 * 24 * time.Hour},
		{Period: ranking.AllTime},
	}, &ranking.Options{Ties: ranking.Competition})
	return game{rdb, scores}, err
}

func (g game) play(ctx context.Context) error {
	return errors.Join(
		g.join(ctx, "player:1", "Alice"),
		g.join(ctx, "player:2", "Bob"),
		finish(ctx, g.scores, "player:2", 90, "match:9000"),
		finish(ctx, g.scores, "player:1", 120, "match:9001"),
		finish(ctx, g.scores, "player:1", 120, "match:9001"), // reported twice, counted once
		showTop(ctx, g.rdb, g.scores.Board(ranking.AllTime)),
		g.showFriends(ctx, "player:1", "player:2", "player:3"),
		g.showNeighbors(ctx, "player:2"),
		g.awardPrizes(ctx, time.Now()),
	)
}

// finish adds the points of a match. It may be called twice for the same match.
func finish(ctx context.Context, scores *ranking.Windows, player string, points float64, match string) error {
	updates, err := scores.IncrementOnce(ctx, time.Now(), player, points, match)
	if err != nil {
		return err
	}
	week := updates[ranking.Weekly]
	fmt.Printf("%s is number %d of %d this week\n", player, week.Rank, week.Total)
	if places := week.Climbed(); places > 0 {
		fmt.Printf("%s climbed %d places\n", player, places)
	}
	return nil
}

func (g game) showFriends(ctx context.Context, players ...string) error {
	friends, err := g.scores.Board(ranking.AllTime).GetMany(ctx, players...)
	if err != nil {
		return err
	}
	for i, e := range friends {
		fmt.Printf("friend %d: %s has %.0f points\n", i+1, e.Member, e.Score)
	}
	return nil
}

func (g game) showNeighbors(ctx context.Context, player string) error {
	entries, err := g.scores.Board(ranking.Daily).Around(ctx, player, 2, 2)
	if errors.Is(err, ranking.ErrNotFound) {
		fmt.Println("not played today")
		return nil
	}
	for _, e := range entries {
		fmt.Printf("today's number %d: %s\n", e.Rank, e.Member)
	}
	return err
}

// awardPrizes announces the winners of the last week that has ended. A job that pays them must also catch
// up after downtime and record each week as paid, as the one in docs/leaderboards.md does.
func (g game) awardPrizes(ctx context.Context, now time.Time) error {
	for e, err := range g.scores.BoardBefore(ranking.Weekly, now).All(ctx) {
		if err != nil {
			return err
		}
		if e.Rank > 3 { // with ties, more than three players can win
			break
		}
		fmt.Printf("prize %d for %s\n", e.Rank, e.Member)
	}
	return nil
}
