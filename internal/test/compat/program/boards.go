package main

import (
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

func boards(client redis.UniversalClient) {
	for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
		for _, ties := range []ranking.Ties{ranking.ByName, ranking.Competition, ranking.Dense, ranking.EarliestFirst} {
			name, opts := fmt.Sprintf("board-%d-%d", order, ties), ranking.Options{Order: order, Ties: ties}
			board(client, name, opts)
			windows(client, name+"-windows", opts)
			rebuilt(client, "{"+name+"}", opts)
			opts.MaxSize, opts.TTL, opts.Prefix = 8, time.Hour, "ranking:other:"
			board(client, "{tag}"+name, opts)
		}
		for _, n := range []int{1, 5} {
			shards(client, fmt.Sprintf("sharded-%d-%d", order, n), n, order)
		}
	}
	large(client)
}

func board(client redis.UniversalClient, name string, opts ranking.Options) {
	b := must(ranking.New(client, name, &opts))
	for entry, err := range b.All(ctx) {
		say(name, must(entry, err), must(b.Get(ctx, entry.Member)), must(b.Around(ctx, entry.Member, 1, 1)))
	}
	say(name, must(b.Count(ctx)), must(b.Range(ctx, 2, 5)), must(b.Between(ctx, 0, 50, 9)), must(b.GetMany(ctx, "sum", "z0")))
	check(b.Remove(ctx, previous("gone")))
	for _, member := range []string{"z", "gone", "a"} {
		say(name, "tie", must(b.Set(ctx, own(member), 10)))
	}
	say(name, must(b.Increment(ctx, "sum", 2.5)), must(b.SetBest(ctx, "best", float64(9+*step))))
	say(name, "repeated", must(b.IncrementOnce(ctx, "once", 5, previous("op"))), must(b.IncrementOnce(ctx, "once", 5, own("op"))))
	check(b.SetMany(ctx, map[string]float64{own("low"): -1, own("high"): 1 << 50}))
	for top, err := range b.Watch(ctx, 3, time.Second) {
		say(name, "watch", must(top, err))
		break
	}
}

func windows(client redis.UniversalClient, name string, opts ranking.Options) {
	tokyo := must(time.LoadLocation("Asia/Tokyo"))
	all := []ranking.Window{
		{Period: ranking.Hourly}, {Period: ranking.Daily, Location: tokyo, DayStart: 4 * time.Hour},
		{Period: ranking.Weekly}, {Period: ranking.Monthly, Location: tokyo}, {Period: ranking.AllTime},
	}
	w, now := must(ranking.NewWindows(client, name, all, &opts)), time.Now()
	for _, window := range all {
		say(name, window.Period, must(w.Board(window.Period).Top(ctx, 100)))
	}
	check(w.Remove(ctx, previous("gone")))
	say(name, must(w.Set(ctx, now, own("gone"), 10)), must(w.SetBest(ctx, now, own("a"), 10)))
	say(name, must(w.Increment(ctx, now, "sum", 5)), must(w.Get(ctx, "sum")))
	for _, operation := range []string{previous("op"), own("op")} {
		say(name, "repeated", must(w.IncrementOnce(ctx, now, "once", 1, operation)))
		say(name, "repeated", must(w.Board(ranking.Daily).IncrementOnce(ctx, "daily", 1, operation)))
	}
}

// rebuilt clears and merges boards.
func rebuilt(client redis.UniversalClient, name string, opts ranking.Options) {
	round, total := must(ranking.New(client, name+"round", &opts)), must(ranking.New(client, name+"total", &opts))
	say(name, must(round.Top(ctx, 100)), must(total.Top(ctx, 100)))
	check(round.Clear(ctx))
	say(name, "cleared", must(round.Set(ctx, "z", 3)), must(round.Set(ctx, own("a"), 3)))
	if opts.Ties != ranking.EarliestFirst {
		check(total.Merge(ctx, ranking.Sum, total, round))
	}
}

// large uses boards that are too large for one command.
func large(client redis.UniversalClient) {
	source := must(ranking.New(client, "{large}source", nil))
	target := must(ranking.New(client, "{large}target", &ranking.Options{Ties: ranking.Dense}))
	scores := map[string]float64{}
	for i := range 3000 { // the source grows with each step, until it is merged in chunks
		scores[fmt.Sprint(own("p"), "-", i)] = float64(i / 2 * (*step + 1))
	}
	say("large", must(target.Count(ctx)), must(target.GetMany(ctx, "p0-7")), must(target.Increment(ctx, "p0-7", 0.5)))
	check(source.SetMany(ctx, scores))
	check(target.Merge(ctx, ranking.Max, source))
	all := must(target.Top(ctx, 1<<20))
	say("large", len(all), all[0], all[len(all)-1])
}

func shards(client redis.UniversalClient, name string, n int, order ranking.Order) {
	b := must(sharded.New(client, name, n, &sharded.Options{Order: order, TTL: time.Hour}))
	say(name, must(b.Count(ctx)), must(b.Top(ctx, 100)), must(b.GetMany(ctx, "sum", "a0")))
	if *step == 2 {
		check(b.Clear(ctx))
	}
	check(b.Remove(ctx, previous("gone")))
	say(name, must(b.Set(ctx, own("gone"), 10)), must(b.SetBest(ctx, own("a"), 10)))
	say(name, must(b.Increment(ctx, "sum", 7)), must(b.Get(ctx, "sum")))
}
