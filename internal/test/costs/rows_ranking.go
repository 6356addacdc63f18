package main

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// members is the size of each board: beyond that of Redis's compact encoding, and quick to fill.
const members = 1000

func boardRows() (all []row) {
	member := func(i int) string { return user(i * 7919 % members) }
	scores := map[string]float64{}
	for i := range members {
		scores[user(i)] = float64(i / 2 * 3)
	}
	type board = *ranking.Leaderboard
	add := func(name string, opts ranking.Options, call func(board, int)) {
		all = append(all, row{"board " + name, func(db *redis.Client, _ int) (func(int), int) {
			opts.Timeout = patience
			b := must(ranking.New(db, "game", &opts))
			check(b.SetMany(ctx, scores))
			return func(i int) { call(b, i) }, members
		}})
	}
	increment := func(b board, i int) { must(b.Increment(ctx, member(i), 3)) }
	for ties, name := range []string{"ByName", "Competition", "Dense", "EarliestFirst"} {
		opts := ranking.Options{Ties: ranking.Ties(ties)}
		add(name+": Increment", opts, increment)
		add(name+": SetBest", opts, func(b board, i int) { must(b.SetBest(ctx, member(i), float64(3000+i/2))) })
		add(name+": Get", opts, func(b board, i int) { must(b.Get(ctx, member(i))) })
		add(name+": Top 10", opts, func(b board, _ int) { must(b.Top(ctx, 10)) })
		add(name+": Around 5+5", opts, func(b board, i int) { must(b.Around(ctx, member(i), 5, 5)) })
	}
	add("ByName: Top 100", ranking.Options{}, func(b board, _ int) { must(b.Top(ctx, 100)) })
	add("ByName: IncrementOnce", ranking.Options{}, func(b board, i int) { must(b.IncrementOnce(ctx, member(i), 3, user(i))) })
	add("MaxSize: Increment", ranking.Options{MaxSize: members}, increment)

	windows := func(name string, call func(*ranking.Windows, int)) {
		all = append(all, row{"3 windows: " + name, func(db *redis.Client, _ int) (func(int), int) {
			periods := []ranking.Window{{Period: ranking.Daily}, {Period: ranking.Weekly}, {Period: ranking.AllTime}}
			w := must(ranking.NewWindows(db, "game", periods, &ranking.Options{Timeout: patience}))
			for _, p := range periods {
				check(w.Board(p.Period).SetMany(ctx, scores))
			}
			return func(i int) { call(w, i) }, members
		}})
	}
	windows("Increment", func(w *ranking.Windows, i int) { must(w.Increment(ctx, time.Now(), member(i), 3)) })
	windows("Get", func(w *ranking.Windows, i int) { must(w.Get(ctx, member(i))) })
	windows("Top 10 of the day", func(w *ranking.Windows, _ int) { must(w.Board(ranking.Daily).Top(ctx, 10)) })

	shards := func(name string, call func(*sharded.Leaderboard, int)) {
		all = append(all, row{"8 shards: " + name, func(db *redis.Client, _ int) (func(int), int) {
			b := must(sharded.New(db, "game", 8, &sharded.Options{Timeout: patience}))
			for member, score := range scores {
				must(b.Set(ctx, member, score))
			}
			return func(i int) { call(b, i) }, members
		}})
	}
	shards("Increment", func(b *sharded.Leaderboard, i int) { must(b.Increment(ctx, member(i), 3)) })
	shards("Get", func(b *sharded.Leaderboard, i int) { must(b.Get(ctx, member(i))) })
	shards("Top 10", func(b *sharded.Leaderboard, _ int) { must(b.Top(ctx, 10)) })
	return all
}
