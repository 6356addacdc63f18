package ranking_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
)

func ExampleNew() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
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
	fmt.Printf("bob is number %d of %d\n", update.Rank, update.Total)
	// Output: bob is number 1 of 2
}

// Of two players with the same score, the first to reach it wins. The board keeps only the best thousand.
func ExampleOptions() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", &ranking.Options{Ties: ranking.EarliestFirst, MaxSize: 1000})
	if err != nil {
		log.Fatal(err)
	}
	for _, player := range []string{"bob", "zoe", "alice"} {
		if _, err := board.SetBest(ctx, player, 500); err != nil {
			log.Fatal(err)
		}
	}
	winners, err := board.Top(ctx, 3)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range winners {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 1. bob 500
	// 2. zoe 500
	// 3. alice 500
}

// Three rules for ties can share a board.
func ExampleTies() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	for _, rule := range []struct {
		name string
		ties ranking.Ties
	}{{"ByName", ranking.ByName}, {"Competition", ranking.Competition}, {"Dense", ranking.Dense}} {
		board, err := ranking.New(rdb, "game", &ranking.Options{Ties: rule.ties})
		if err != nil {
			log.Fatal(err)
		}
		if err := board.SetMany(ctx, map[string]float64{"alice": 300, "bob": 200, "zoe": 200, "dave": 100}); err != nil {
			log.Fatal(err)
		}
		entries, err := board.Top(ctx, 10)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Print(rule.name, ":")
		for _, e := range entries {
			fmt.Printf(" %d. %s", e.Rank, e.Member)
		}
		fmt.Println()
	}
	// Output:
	// ByName: 1. alice 2. zoe 3. bob 4. dave
	// Competition: 1. alice 2. zoe 2. bob 4. dave
	// Dense: 1. alice 2. zoe 2. bob 3. dave
}

func ExampleLeaderboard_Increment() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	update, err := board.Increment(ctx, "dave", 60)
	if errors.Is(err, ranking.ErrNoReply) {
		log.Fatal("the points may or may not have been added; IncrementOnce could be repeated")
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("dave climbed %d places, from %d to %d\n", update.Climbed(), update.Previous.Rank, update.Rank)
	// Output: dave climbed 2 places, from 4 to 2
}

// An event that is delivered twice counts once.
func ExampleLeaderboard_IncrementOnce() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, match := range []string{"match:1", "match:1", "match:2"} {
		update, err := board.IncrementOnce(ctx, "alice", 200, match)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("after %s, alice has %.0f points\n", match, update.Score)
	}
	// Output:
	// after match:1, alice has 200 points
	// after match:1, alice has 200 points
	// after match:2, alice has 400 points
}

// The winner gains what the loser loses. Both ratings change, or neither.
func ExampleLeaderboard_IncrementMany() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := board.SetMany(ctx, map[string]float64{"alice": 1500, "bob": 1510}); err != nil {
		log.Fatal(err)
	}
	if err := board.IncrementMany(ctx, map[string]float64{"alice": 16, "bob": -16}); err != nil {
		log.Fatal(err)
	}
	entries, err := board.Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 1. alice 1516
	// 2. bob 1494
}

// The best result counts: the longest jump and the fastest lap.
func ExampleLeaderboard_SetBest() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	jumps, err := ranking.New(rdb, "jumps", &ranking.Options{Order: ranking.HighestFirst}) // the default
	if err != nil {
		log.Fatal(err)
	}
	laps, err := ranking.New(rdb, "laps", &ranking.Options{Order: ranking.LowestFirst})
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
		fmt.Printf("records: %v m and %v s\n", jump.Score, lap.Score)
	}
	// Output:
	// records: 6.5 m and 92.5 s
	// records: 7.25 m and 88.25 s
	// records: 7.25 m and 88.25 s
}

func ExampleLeaderboard_Get() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	for _, player := range []string{"dave", "zoe"} {
		standing, err := board.Get(ctx, player)
		switch {
		case errors.Is(err, ranking.ErrNotFound):
			fmt.Println(player, "has not played")
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Printf("%s is number %d of %d\n", player, standing.Rank, standing.Total)
		}
	}
	// Output:
	// dave is number 4 of 5
	// zoe has not played
}

// Friends are ranked among all players, and listed best first.
func ExampleLeaderboard_GetMany() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	friends, err := board.GetMany(ctx, "dave", "alice", "somebody who has not played")
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range friends {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 1. alice 90
	// 4. dave 20
}

// A nightly copy of the board tells each player's change of rank since yesterday.
func ExampleLeaderboard_GetMany_rankChange() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	yesterday, err := ranking.New(rdb, "game:yesterday", nil) // with the same Order and Ties
	if err != nil {
		log.Fatal(err)
	}
	if err := board.SetMany(ctx, map[string]float64{"alice": 30, "bob": 20, "carol": 10}); err != nil {
		log.Fatal(err)
	}

	// Do this once a night. Beyond 500 members, pause the writers, or the copy can miss a player who scores.
	if err := yesterday.Replace(ctx, board.All(ctx)); err != nil {
		log.Fatal(err)
	}
	if err := board.IncrementMany(ctx, map[string]float64{"carol": 50, "dave": 25}); err != nil {
		log.Fatal(err)
	}

	top, err := board.Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	var members []string
	for _, e := range top {
		members = append(members, e.Member)
	}
	before, err := yesterday.GetMany(ctx, members...)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range top {
		change := "new" // GetMany omits unknown members
		if i := slices.IndexFunc(before, func(old ranking.Entry) bool { return old.Member == e.Member }); i >= 0 {
			change = fmt.Sprintf("%+d", before[i].Rank-e.Rank)
		}
		fmt.Printf("%d. %s (%s)\n", e.Rank, e.Member, change)
	}
	// Output:
	// 1. carol (+2)
	// 2. alice (-1)
	// 3. dave (new)
	// 4. bob (-2)
}

// Members are IDs, because a display name can change. One more round trip reads the names.
func ExampleLeaderboard_Top() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := board.SetMany(ctx, map[string]float64{"player:1": 70, "player:2": 90}); err != nil {
		log.Fatal(err)
	}
	if err := rdb.HSet(ctx, "names", "player:1", "Alice", "player:2", "Bob").Err(); err != nil {
		log.Fatal(err)
	}

	entries, err := board.Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	players := make([]string, len(entries))
	for i, e := range entries {
		players[i] = e.Member
	}
	names, err := rdb.HMGet(ctx, "names", players...).Result()
	if err != nil {
		log.Fatal(err)
	}
	for i, e := range entries {
		fmt.Printf("%d. %v %.0f\n", e.Rank, names[i], e.Score)
	}
	// Output:
	// 1. Bob 90
	// 2. Alice 70
}

func ExampleLeaderboard_Range() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	const page, size = 2, 2
	entries, err := board.Range(ctx, (page-1)*size+1, page*size)
	if err != nil {
		log.Fatal(err)
	}
	total, err := board.Count(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("page %d of %d\n", page, (total+size-1)/size)
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// page 2 of 3
	// 3. carol 50
	// 4. dave 20
}

func ExampleLeaderboard_Around() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	entries, err := board.Around(ctx, "dave", 1, 1)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 3. carol 50
	// 4. dave 20
	// 5. erin 10
}

// The silver league has the players with 20 to 79 points.
func ExampleLeaderboard_Between() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	silver, err := board.Between(ctx, 20, 79, 100)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range silver {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 2. bob 70
	// 3. carol 50
	// 4. dave 20
}

// A percentile is the share of players who are at least as good.
func ExampleLeaderboard_CountBetween() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	scores := map[string]float64{}
	for i := range 100 {
		scores[fmt.Sprint("player:", i)] = float64(i)
	}
	if err := board.SetMany(ctx, scores); err != nil {
		log.Fatal(err)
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

func ExampleLeaderboard_RankOf() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	err = board.SetMany(ctx, map[string]float64{"alice": 90, "bob": 70, "carol": 50, "dave": 20, "erin": 10})
	if err != nil {
		log.Fatal(err)
	}
	rank, err := board.RankOf(ctx, 60)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("60 points would be number", rank)
	// Output: 60 points would be number 3
}

func ExampleLeaderboard_Watch() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := board.Set(ctx, "alice", 10); err != nil {
		log.Fatal(err)
	}
	for top, err := range board.Watch(ctx, 1, 10*time.Millisecond) {
		if err != nil {
			log.Print(err) // the next poll may succeed
			continue
		}
		fmt.Println(top[0].Member, "leads")
		if top[0].Member == "bob" {
			break
		}
		if _, err := board.Set(ctx, "bob", 20); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// alice leads
	// bob leads
}

// The sum, the worst and the best of a player's scores in two rounds.
func ExampleLeaderboard_Merge() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	var rounds []*ranking.Leaderboard
	for i, score := range []float64{10, 95} {
		round, err := ranking.New(rdb, fmt.Sprint("{cup}:round:", i), nil) // the tag is for Redis Cluster
		if err != nil {
			log.Fatal(err)
		}
		if _, err := round.Set(ctx, "erin", score); err != nil {
			log.Fatal(err)
		}
		rounds = append(rounds, round)
	}
	result, err := ranking.New(rdb, "{cup}:result", nil)
	if err != nil {
		log.Fatal(err)
	}
	for i, how := range []ranking.Aggregate{ranking.Sum, ranking.Min, ranking.Max} {
		if err := result.Merge(ctx, how, rounds...); err != nil {
			log.Fatal(err)
		}
		erin, err := result.Get(ctx, "erin")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println([]string{"sum", "worst", "best"}[i], erin.Score)
	}
	// Output:
	// sum 105
	// worst 10
	// best 95
}

// An existing sorted set moves to a board with other options.
func ExampleLeaderboard_Replace() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	if err := rdb.ZAdd(ctx, "highscores", redis.Z{Member: "alice", Score: 7}, redis.Z{Member: "bob", Score: 5}).Err(); err != nil {
		log.Fatal(err)
	}
	src, err := ranking.New(rdb, "highscores", &ranking.Options{NoPrefix: true})
	if err != nil {
		log.Fatal(err)
	}
	dst, err := ranking.New(rdb, "game", &ranking.Options{Ties: ranking.Dense, Timeout: 30 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	if err := dst.Replace(ctx, src.All(ctx)); err != nil {
		log.Fatal(err)
	}
	if err := src.Clear(ctx); err != nil {
		log.Fatal(err)
	}
	entries, err := dst.Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output:
	// 1. alice 7
	// 2. bob 5
}

// EarliestFirst stores ties in its own way, so every program must open such a board with that rule.
func Example_mismatch() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	board, err := ranking.New(rdb, "game", &ranking.Options{Ties: ranking.EarliestFirst})
	if err != nil {
		log.Fatal(err)
	}
	if err := board.SetMany(ctx, map[string]float64{"alice": 5, "bob": 5}); err != nil {
		log.Fatal(err)
	}
	withDefaults, err := ranking.New(rdb, "game", nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := withDefaults.Top(ctx, 10); errors.Is(err, ranking.ErrMismatch) {
		fmt.Println(err)
	}
	// Output: ranking: top "ranking:game": options do not match the board: Options.Ties is ByName, but the board was written with EarliestFirst and Order HighestFirst
}

// One call counts for the day, the week and all time. Days begin at 05:00 in Tokyo, and weeks on Sunday.
func ExampleNewWindows() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	tokyo := time.FixedZone("JST", 9*60*60)
	scores, err := ranking.NewWindows(rdb, "game", []ranking.Window{
		{Period: ranking.Daily, Location: tokyo, DayStart: 5 * time.Hour},
		{Period: ranking.Weekly, Location: tokyo, DayStart: 5 * time.Hour, WeekStart: new(time.Sunday)},
		{Period: ranking.AllTime},
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := scores.Board(ranking.AllTime).Set(ctx, "veteran", 5000); err != nil { // in that window only
		log.Fatal(err)
	}
	updates, err := scores.Increment(ctx, time.Now(), "alice", 100)
	if err != nil {
		log.Fatal(err)
	}
	for _, period := range []ranking.Period{ranking.Daily, ranking.Weekly, ranking.AllTime} {
		fmt.Printf("%v: alice is number %d\n", period, updates[period].Rank)
	}
	// Output:
	// daily: alice is number 1
	// weekly: alice is number 1
	// alltime: alice is number 2
}

// Phones send their scores when they are online again. A score counts for the time of the game, unless it
// is too late.
func ExampleWindow() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	scores, err := ranking.NewWindows(rdb, "quiz", []ranking.Window{
		{Period: ranking.Hourly, Late: 3 * time.Hour},
		{Period: ranking.Monthly, Late: 24 * time.Hour},
	}, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, hours := range []int{2, 10, 1000} {
		played := time.Now().Add(-time.Duration(hours) * time.Hour)
		updates, err := scores.SetBest(ctx, played, "alice", 100)
		switch {
		case errors.Is(err, ranking.ErrWindowClosed):
			fmt.Printf("%d hours ago: too late\n", hours)
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Printf("%d hours ago: counts for %v\n", hours, slices.Sorted(maps.Keys(updates)))
		}
	}
	// Output:
	// 2 hours ago: counts for [hourly monthly]
	// 10 hours ago: counts for [monthly]
	// 1000 hours ago: too late
}

// A cheater disappears from all windows, also from those that have ended and are still kept.
func ExampleWindows_Remove() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	scores, err := ranking.NewWindows(rdb, "game", []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, nil)
	if err != nil {
		log.Fatal(err)
	}
	for player, points := range map[string]float64{"mallory": 1e9, "alice": 10} {
		if _, err := scores.Set(ctx, time.Now(), player, points); err != nil {
			log.Fatal(err)
		}
	}
	if err := scores.Remove(ctx, "mallory"); err != nil {
		log.Fatal(err)
	}
	entries, err := scores.Board(ranking.AllTime).Top(ctx, 10)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%d. %s %.0f\n", e.Rank, e.Member, e.Score)
	}
	// Output: 1. alice 10
}

// awardPrizes pays the top three of each week whose ranks are final and still kept. It names a week by the
// ISO week of its first day. The Window must be the one that was passed to NewWindows.
func awardPrizes(ctx context.Context, scores *ranking.Windows, weekly ranking.Window, now time.Time, pay func(week string, winners []ranking.Entry) error) error {
	final := now.Add(-weekly.Late - 5*time.Minute)   // wait for late scores
	for at := final; final.Sub(at) <= weekly.Keep; { // the default Keep holds one week
		nextWeek, _, err := scores.Bounds(ctx, ranking.Weekly, at)
		if err != nil {
			return err
		}
		at = nextWeek.Add(-time.Nanosecond)
		var winners []ranking.Entry
		for e, err := range scores.BoardBefore(ranking.Weekly, nextWeek).All(ctx) {
			if err != nil {
				return err
			}
			if e.Rank > 3 { // with ties, more than three players can win
				break
			}
			winners = append(winners, e)
		}
		if len(winners) == 0 {
			continue
		}
		noon := nextWeek.Add(12*time.Hour - weekly.DayStart) // daylight saving cannot change its date
		year, week := noon.AddDate(0, 0, -7).ISOWeek()
		if err := pay(fmt.Sprintf("%d-W%02d", year, week), winners); err != nil {
			return err
		}
	}
	return nil
}

// The job that pays weekly prizes has been down for a while. It catches up, and a second run pays nothing.
func ExampleWindows_BoardBefore() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	if err != nil {
		log.Fatal(err)
	}
	daily := ranking.Window{Period: ranking.Daily, Location: tokyo, DayStart: 5 * time.Hour, Keep: 7 * 24 * time.Hour}
	weekly := ranking.Window{Period: ranking.Weekly, Location: tokyo, DayStart: 5 * time.Hour, Keep: 28 * 24 * time.Hour}
	scores, err := ranking.NewWindows(rdb, "{arcade}", []ranking.Window{daily, weekly, {Period: ranking.AllTime}},
		&ranking.Options{Ties: ranking.Competition})
	if err != nil {
		log.Fatal(err)
	}
	played := time.Now()
	for player, points := range map[string]float64{"alice": 90, "bob": 70, "carol": 70, "dave": 20} {
		if _, err := scores.Increment(ctx, played, player, points); err != nil {
			log.Fatal(err)
		}
	}

	paid := map[string]bool{} // in production, a unique column
	pay := func(week string, winners []ranking.Entry) error {
		if !paid[week] {
			paid[week] = true
			for _, e := range winners {
				fmt.Printf("prize %d goes to %s\n", e.Rank, e.Member)
			}
		}
		return nil
	}
	now := played.AddDate(0, 0, 15) // in production: time.Now()
	for range 2 {
		if err := awardPrizes(ctx, scores, weekly, now, pay); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// prize 1 goes to alice
	// prize 2 goes to carol
	// prize 2 goes to bob
}

// A week in Tokyo begins on Monday at 05:00. It is Saturday noon there.
func ExampleWindows_Bounds() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	if err != nil {
		log.Fatal(err)
	}
	weekly := ranking.Window{Period: ranking.Weekly, Location: tokyo, DayStart: 5 * time.Hour}
	scores, err := ranking.NewWindows(rdb, "arcade", []ranking.Window{weekly}, nil)
	if err != nil {
		log.Fatal(err)
	}
	now := time.Date(2026, time.March, 7, 12, 0, 0, 0, tokyo) // in production: time.Now()
	_, end, err := scores.Bounds(ctx, ranking.Weekly, now)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("resets in %.0f h, on %s\n", math.Ceil(end.Sub(now).Hours()), end.Format("Monday at 15:04 MST"))
	// Output: resets in 41 h, on Monday at 05:00 JST
}
