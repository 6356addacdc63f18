package ranking_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ranking"
)

// addr is that of a Redis for the examples.
var addr = func() string {
	m := miniredis.NewMiniRedis()
	if err := m.Start(); err != nil {
		log.Fatal(err)
	}
	return m.Addr()
}()

// newExample returns a board with some players.
func newExample(ctx context.Context, client redispatterns.Client, name string, opts *ranking.Options) *ranking.Leaderboard {
	board, err := ranking.New(client, name, opts)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 70, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	return board
}

func printEntries(entries []ranking.Entry) {
	for _, e := range entries {
		fmt.Println(e.Rank, e.Member, e.Score)
	}
}

func ExampleNew() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board, err := ranking.New(client, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := board.Set(ctx, "player:alice", 1500); err != nil {
		log.Fatal(err)
	}
	update, err := board.Set(ctx, "player:bob", 1600)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("number %d of %d\n", update.Rank, update.Total)
	// Output: number 1 of 2
}

// A tournament has three prizes. Of two players with the same score, the first to reach it wins.
// The board keeps only the best thousand.
func ExampleOptions() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board, err := ranking.New(client, "tournament", &ranking.Options{Ties: ranking.EarliestFirst, MaxSize: 1000})
	if err != nil {
		log.Fatal(err)
	}
	for _, player := range []string{"zoe", "bob", "alice"} {
		if _, err := board.SetBest(ctx, player, 500); err != nil {
			log.Fatal(err)
		}
	}
	winners, err := board.Top(ctx, 3)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(winners)
	// Output:
	// 1 zoe 500
	// 2 bob 500
	// 3 alice 500
}

func ExampleUpdate_Climbed() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "climb", nil)
	update, err := board.Increment(ctx, "dave", 60)
	if errors.Is(err, ranking.ErrNoReply) {
		log.Print("the score may or may not have been added")
	}
	if err != nil {
		log.Fatal(err)
	}
	if places := update.Climbed(); places > 0 {
		fmt.Printf("you climbed %d places, from %d to %d\n", places, update.Previous.Rank, update.Rank)
	}
	// Output: you climbed 2 places, from 4 to 2
}

// The best result counts: the longest jump and the fastest lap.
func ExampleLeaderboard_SetBest() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	jumps, err := ranking.New(client, "jumps", &ranking.Options{Order: ranking.HighestFirst}) // the default
	if err != nil {
		log.Fatal(err)
	}
	laps, err := ranking.New(client, "laps", &ranking.Options{Order: ranking.LowestFirst})
	if err != nil {
		log.Fatal(err)
	}
	for _, result := range []struct{ meters, seconds float64 }{{6.5, 92.5}, {7.25, 88.25}, {7, 90}} {
		jump, err := jumps.SetBest(ctx, "alice", result.meters)
		if err != nil {
			log.Fatal(err)
		}
		lap, err := laps.SetBest(ctx, "alice", result.seconds)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(jump.Score, lap.Score)
	}
	// Output:
	// 6.5 92.5
	// 7.25 88.25
	// 7.25 88.25
}

// An event that is delivered twice counts once.
func ExampleLeaderboard_IncrementOnce() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board, err := ranking.New(client, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	for range 2 {
		update, err := board.IncrementOnce(ctx, "alice", 200, "order:12345")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(update.Score)
	}
	// Output:
	// 200
	// 200
}

func ExampleLeaderboard_SetMany() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board, err := ranking.New(client, "exam", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := board.SetMany(ctx, map[string]float64{"alice": 99, "bob": 95}); err != nil {
		log.Fatal(err)
	}
	top, err := board.Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(top)
	// Output:
	// 1 alice 99
	// 2 bob 95
}

func ExampleLeaderboard_Get() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "get", &ranking.Options{Ties: ranking.Competition})
	standing, err := board.Get(ctx, "dave")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("number %d of %d\n", standing.Rank, standing.Total)
	_, err = board.Get(ctx, "nobody")
	fmt.Println(errors.Is(err, ranking.ErrNotFound))
	// Output:
	// number 4 of 5
	// true
}

// Friends are ranked among all players, and listed best first.
func ExampleLeaderboard_GetMany_friends() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "friends", nil)
	friends, err := board.GetMany(ctx, "dave", "alice", "somebody who has not played")
	if err != nil {
		log.Fatal(err)
	}
	printEntries(friends)
	// Output:
	// 1 alice 90
	// 4 dave 20
}

// The names and pictures of players are in hashes of the application. One more round trip reads
// them all.
func ExampleLeaderboard_Top_profiles() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "profiles", nil)
	client.HSet(ctx, "user:alice", "name", "Alice A.", "avatar", "cat.png")
	client.HSet(ctx, "user:carol", "name", "Carol C.", "avatar", "dog.png")

	top, err := board.Top(ctx, 2)
	if err != nil {
		log.Fatal(err)
	}
	profiles := make([]*redis.SliceCmd, len(top))
	_, err = client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, e := range top {
			profiles[i] = p.HMGet(ctx, "user:"+e.Member, "name", "avatar")
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	for i, e := range top {
		var profile struct {
			Name   string `redis:"name"`
			Avatar string `redis:"avatar"`
		}
		if err := profiles[i].Scan(&profile); err != nil {
			log.Fatal(err)
		}
		fmt.Println(e.Rank, profile.Name, profile.Avatar, e.Score)
	}
	// Output:
	// 1 Alice A. cat.png 90
	// 2 Carol C. dog.png 70
}

func ExampleLeaderboard_Range() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "pages", &ranking.Options{Ties: ranking.Competition})
	const page, size = 2, 2 // the second page
	entries, err := board.Range(ctx, (page-1)*size+1, page*size)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(entries)
	// Output:
	// 2 bob 70
	// 4 dave 20
}

func ExampleLeaderboard_Around() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "neighbors", nil)
	entries, err := board.Around(ctx, "dave", 1, 1)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(entries)
	// Output:
	// 3 bob 70
	// 4 dave 20
	// 5 erin 10
}

// An endless list continues after the last row that a player has seen. So it shows each member once,
// although scores change.
func ExampleLeaderboard_Between_endlessList() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "endless", nil)
	shown := map[string]bool{} // the client of a web page sends these with its request
	next := func(from float64, n int) (page []ranking.Entry) {
		entries, err := board.Between(ctx, 0, from, n+len(shown))
		if err != nil {
			log.Fatal(err)
		}
		for _, e := range entries {
			if !shown[e.Member] && len(page) < n {
				shown[e.Member] = true
				page = append(page, e)
			}
		}
		return page
	}
	first := next(1e9, 2)
	printEntries(first)
	if _, err := board.Set(ctx, "erin", 100); err != nil { // everybody moves down
		log.Fatal(err)
	}
	printEntries(next(first[len(first)-1].Score, 2))
	// Output:
	// 1 alice 90
	// 2 carol 70
	// 4 bob 70
	// 5 dave 20
}

func ExampleLeaderboard_Remove() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "guests", nil)
	if err := board.Remove(ctx, "dave", "erin", "nobody"); err != nil {
		log.Fatal(err)
	}
	n, err := board.Count(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(n, "are left")
	// Output: 3 are left
}

// A season is a board with a name of its own. The last one can be read for as long as it is kept.
func ExampleLeaderboard_Merge_seasons() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	autumn, winter := newExample(ctx, client, "season:autumn", nil), newExample(ctx, client, "season:winter", nil)
	year, err := ranking.New(client, "year", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := year.Merge(ctx, ranking.Sum, autumn, winter); err != nil {
		log.Fatal(err)
	}
	winner, err := year.Top(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(winner)
	if err := autumn.Clear(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: 1 alice 180
}

// The sum, the worst and the best of a player's scores in two rounds.
func ExampleAggregate() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	first, second := newExample(ctx, client, "round:1", nil), newExample(ctx, client, "round:2", nil)
	if _, err := second.Set(ctx, "erin", 95); err != nil {
		log.Fatal(err)
	}
	result, err := ranking.New(client, "rounds", nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, how := range []ranking.Aggregate{ranking.Sum, ranking.Min, ranking.Max} {
		if err := result.Merge(ctx, how, first, second); err != nil {
			log.Fatal(err)
		}
		erin, err := result.Get(ctx, "erin")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(erin.Score)
	}
	// Output:
	// 105
	// 10
	// 95
}

func ExampleLeaderboard_All() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board := newExample(ctx, client, "export", &ranking.Options{Ties: ranking.Dense})
	for e, err := range board.All(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(e.Rank, e.Member)
	}
	// Output:
	// 1 alice
	// 2 carol
	// 2 bob
	// 3 dave
	// 4 erin
}

func ExampleLeaderboard_Watch() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	board, err := ranking.New(client, "live", nil)
	if err != nil {
		log.Fatal(err)
	}
	for top, err := range board.Watch(ctx, 3, 10*time.Millisecond) {
		if err != nil {
			log.Print(err) // the next poll may succeed
			continue
		}
		fmt.Println(top)
		if len(top) > 0 {
			break
		}
		if _, err := board.Set(ctx, "alice", 10); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// []
	// [{1 alice 10}]
}

// One call counts for the day, the week and all time.
func ExampleNewWindows() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	tokyo := time.FixedZone("JST", 9*60*60)
	scores, err := ranking.NewWindows(client, "score", []ranking.Window{
		{Period: ranking.Daily, Location: tokyo, DayStart: 5 * time.Hour},
		{Period: ranking.Weekly, Location: tokyo, DayStart: 5 * time.Hour},
		{Period: ranking.AllTime},
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
	updates, err := scores.Increment(ctx, time.Now(), "alice", 100)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("today:", updates[ranking.Daily].Rank)
	top, err := scores.Board(ranking.Weekly).Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(top)
	standings, err := scores.Get(ctx, "alice")
	if err != nil {
		log.Fatal(err)
	}
	text, err := json.Marshal(standings)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(text))
	// Output:
	// today: 1
	// 1 alice 100
	// {"alltime":{"rank":1,"member":"alice","score":100,"total":1},"daily":{"rank":1,"member":"alice","score":100,"total":1},"weekly":{"rank":1,"member":"alice","score":100,"total":1}}
}

// Phones send their scores when they are online again. They count for the time of the game.
func ExampleWindow() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	scores, err := ranking.NewWindows(client, "quiz", []ranking.Window{
		{Period: ranking.Hourly, Late: 3 * time.Hour},
		{Period: ranking.Monthly, Late: 24 * time.Hour},
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
	played := time.Now().Add(-2 * time.Hour)
	updates, err := scores.SetBest(ctx, played, "alice", 100)
	if err != nil {
		log.Fatal(err) // ErrWindowClosed if both windows are closed
	}
	fmt.Println(updates[ranking.Hourly].Rank, updates[ranking.Monthly].Rank)
	// Output: 1 1
}

// Prizes for last week are awarded when the week accepts no more scores. By default, that is one
// minute after its end.
func ExampleWindows_BoardBefore_weeklyPrizes() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	scores, err := ranking.NewWindows(client, "contest", []ranking.Window{{Period: ranking.Weekly}}, nil)
	if err != nil {
		log.Fatal(err)
	}
	lastWeek := time.Now().AddDate(0, 0, -7)
	_, err = scores.Set(ctx, lastWeek, "late", 100)
	fmt.Println(errors.Is(err, ranking.ErrWindowClosed))

	winners, err := scores.BoardBefore(ranking.Weekly, time.Now()).Top(ctx, 3)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range winners {
		fmt.Println("prize", e.Rank, "goes to", e.Member)
	}
	// Output: true
}

// A cheater disappears from all windows, also from those that have ended and are still kept.
func ExampleWindows_Remove_cheater() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	scores, err := ranking.NewWindows(client, "fair", []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := scores.SetBest(ctx, time.Now(), "mallory", 1e9); err != nil {
		log.Fatal(err)
	}
	if _, err := scores.IncrementOnce(ctx, time.Now(), "alice", 10, "match:1"); err != nil {
		log.Fatal(err)
	}
	if err := scores.Remove(ctx, "mallory"); err != nil {
		log.Fatal(err)
	}
	top, err := scores.Board(ranking.AllTime).Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	printEntries(top)
	// Output: 1 alice 10
}
