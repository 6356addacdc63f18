//go:build !release02

package main

import (
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

func init() {
	additions["boards"] = append(additions["boards"], epochs, replaced, denseLater, otherWindows, shardCount, withoutPrefix)
}

// epochs repeats operations of the step before. Those that it has cleared count again.
func epochs(client redis.UniversalClient) {
	b := must(ranking.New(client, "epochs", nil))
	w := must(ranking.NewWindows(client, "epochs-windows", []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, nil))
	count := func(operation string) {
		say("epoch", must(b.IncrementOnce(ctx, "m", 1, operation)), must(w.IncrementOnce(ctx, time.Now(), "m", 1, operation)))
	}
	count(previous("cleared"))
	count(previous("kept"))
	count(own("cleared"))
	check(errors.Join(b.Clear(ctx), w.Board(ranking.Daily).Clear(ctx)))
	count(own("kept"))
}

// entries yields n members with many ties, and then calls end.
func entries(n int, end func()) iter.Seq2[ranking.Entry, error] {
	return func(yield func(ranking.Entry, error) bool) {
		for i := range n {
			if !yield(ranking.Entry{Member: fmt.Sprint(own("p"), "-", n-i), Score: float64(i / 3)}, nil) {
				return
			}
		}
		end()
	}
}

// replaced replaces boards in chunks. It ends the step in the middle of another Replace, as a crash would.
func replaced(client redis.UniversalClient) {
	for _, ties := range []ranking.Ties{ranking.ByName, ranking.Dense, ranking.EarliestFirst} {
		name := fmt.Sprint("replaced-", int(ties))
		b := must(ranking.New(client, name, &ranking.Options{Ties: ties, Timeout: patient}))
		check(b.IncrementMany(ctx, map[string]float64{previous("p") + "-7": 1, "new": 50}))
		say(name, must(b.Count(ctx)), must(b.Top(ctx, 9)), must(b.Around(ctx, "new", 4, 4)), must(b.CountBetween(ctx, 10, 20)), must(b.RankOf(ctx, 30)))
		check(b.Replace(ctx, entries(1200, func() {})))

		staged := make(chan struct{})
		go func() { check(b.Replace(ctx, entries(1100, func() { close(staged); select {} }))) }()
		<-staged
	}
}

// denseLater opens a large board of the step before with Dense, which builds its companion in chunks.
func denseLater(client redis.UniversalClient) {
	if *step > 0 {
		b := must(ranking.New(client, previous("dense-later"), &ranking.Options{Ties: ranking.Dense, Timeout: patient}))
		say("dense later", must(b.RankOf(ctx, 5)), must(b.Set(ctx, "new", 5.5)), must(b.RankOf(ctx, 5)))
	}
	check(must(ranking.New(client, own("dense-later"), nil)).Replace(ctx, entries(2500, func() {})))
}

// otherWindows removes a member from a window that only the index of windows names.
func otherWindows(client redis.UniversalClient) {
	weeks := must(ranking.NewWindows(client, "weeks", []ranking.Window{{Period: ranking.Weekly, WeekStart: new(time.Sunday)}}, nil))
	days := must(ranking.NewWindows(client, "weeks", []ranking.Window{{Period: ranking.Daily}}, nil))
	say("weeks", must(weeks.Board(ranking.Weekly).Top(ctx, 100)))
	check(days.Remove(ctx, previous("gone")))
	say("weeks", must(weeks.Board(ranking.Weekly).Top(ctx, 100)))
	say("weeks", must(weeks.Set(ctx, time.Now(), own("gone"), 1)), must(weeks.Increment(ctx, time.Now(), "sum", 2)))
}

func shardCount(client redis.UniversalClient) {
	if *step > 0 {
		_, err := must(sharded.New(client, "counted", 3, nil)).Set(ctx, "a", 1)
		say("another number of shards", errors.Is(err, ranking.ErrMismatch))
	}
	b := must(sharded.New(client, "counted", 4, &sharded.Options{Timeout: patient}))
	for entry, err := range b.All(ctx) {
		say("counted", must(entry, err))
	}
	check(b.SetMany(ctx, map[string]float64{own("a"): 1, own("b"): 2}))
	say("counted", must(b.IncrementOnce(ctx, "once", 5, previous("op"))), must(b.IncrementOnce(ctx, "once", 5, own("op"))))
}

func withoutPrefix(client redis.UniversalClient) {
	for _, ties := range []ranking.Ties{ranking.Dense, ranking.EarliestFirst} {
		board(client, fmt.Sprint("plain:board-", int(ties)), ranking.Options{Ties: ties, NoPrefix: true})
	}
}
