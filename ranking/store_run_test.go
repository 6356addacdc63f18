package ranking_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestEveryOperationOnEveryClient(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(background)
			cancel()
			for kind, opts := range kinds {
				b := newBoard(t, c, &opts)
				for _, op := range operationsOf(opts) {
					about := fmt.Sprintf("%s of a board of kind %s", op.name, kind)
					fill(t, b, scored{"alice", 1})
					err := op.do(ctx, b)
					requireBroken(t, err, about)
					require.ErrorIs(t, err, context.Canceled, about)
					require.NotErrorIs(t, err, ranking.ErrNoReply, about)
					got, err := b.Get(background, "alice")
					require.NoError(t, err, about)
					require.EqualValues(t, 1, got.Score, "%s with a context that is done", about)
					require.NoError(t, op.do(background, b), about)
				}
			}
		})
	}
}

// A moveCase is a call on boards with the given scores.
type moveCase struct {
	name   string
	opts   ranking.Options
	scores []scored
	do     func(context.Context, *ranking.Leaderboard) error
}

// moveCases are all operations that create no key, and the calls that empty a key and then go on.
func moveCases() (all []moveCase) {
	tied := []scored{{"alice", 5}, {"bob", 5}, {"carol", 1}} // with EarliestFirst, only bob has a number
	remove := func(members ...string) func(context.Context, *ranking.Leaderboard) error {
		return func(ctx context.Context, b *ranking.Leaderboard) error { return b.Remove(ctx, members...) }
	}
	for _, ties := range []ranking.Ties{ranking.ByName, ranking.Dense, ranking.EarliestFirst} {
		opts := ranking.Options{Ties: ties, TTL: time.Hour}
		capped := ranking.Options{Ties: ties, TTL: time.Hour, MaxSize: 3}
		for _, op := range operations {
			if !slices.Contains(createKeys, op.name) {
				all = append(all, moveCase{op.name, opts, tied, op.do})
			}
		}
		all = append(all,
			moveCase{"Remove of the only member", opts, tied[:1], remove("alice", "nobody")},
			moveCase{"Remove of all", opts, tied, remove("carol", "bob", "alice", "alice", "nobody")},
			moveCase{"Remove of the only number", opts, tied, remove("bob", "carol")},
			moveCase{"Remove from an empty board", opts, nil, remove("alice")},
			moveCase{"Increment that ends the only tie", opts, tied, func(ctx context.Context, b *ranking.Leaderboard) error {
				return failure(b.Increment(ctx, "bob", 1))
			}},
			moveCase{"SetMany that cuts the only number", capped, tied, func(ctx context.Context, b *ranking.Leaderboard) error {
				return b.SetMany(ctx, map[string]float64{"x": 7, "y": 8, "z": 9})
			}},
			moveCase{"Trim", opts, tied, func(ctx context.Context, b *ranking.Leaderboard) error {
				return failure(b.Trim(ctx, 1))
			}},
		)
	}
	return all
}

// createKeys are the operations that wait until the slot has moved, because they need a new key.
var createKeys = []string{"IncrementOnce", "Merge", "Replace"}

// Each call has the same effect on a slot that migrates as on one that does not, before and after the keys
// have moved. Redis fails a script there if it touches a key that it has deleted.
func TestMigratingSlot(t *testing.T) {
	t.Parallel()
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	c := cluster.Client(t)
	var stages [2][]func()
	for stage := range stages {
		for i, mc := range moveCases() {
			about := fmt.Sprintf("%s, ties %d, stage %d", mc.name, mc.opts.Ties, stage)
			moving, still := newBoardNamed(t, c, fmt.Sprint("{a}", stage, ":", i), &mc.opts), newBoardNamed(t, c, fmt.Sprint("{b}", stage, ":", i), &mc.opts)
			fill(t, moving, mc.scores...)
			fill(t, still, mc.scores...)
			stages[stage] = append(stages[stage], func() {
				require.NoError(t, mc.do(background, still), about)
				require.NoError(t, mc.do(background, moving), about)
			})
			t.Cleanup(func() { require.Equal(t, collect(t, still), collect(t, moving), about) })
		}
		w := newWindows(t, c, fmt.Sprint("{a}windows", stage), everyWindow, &ranking.Options{Ties: ranking.Dense})
		require.NoError(t, failure(w.Set(background, now, "alice", 1)))
		require.NoError(t, failure(w.Set(background, now, "bob", 1)))
		stages[stage] = append(stages[stage], func() {
			require.NoError(t, w.Remove(background, "bob"))
			require.NoError(t, w.Remove(background, "alice", "bob"))
			require.NoError(t, w.Remove(background, "alice"))
		})
		t.Cleanup(func() { require.Empty(t, must(w.Get(background, "alice"))) })
	}
	plain := newBoardNamed(t, c, "{a}plain", nil)
	require.NoError(t, failure(plain.IncrementOnce(background, "alice", 1, "op")))
	fill(t, newBoardNamed(t, c, "{a}race", &ranking.Options{Ties: ranking.EarliestFirst}), scored{"ann", 5}, scored{"bob", 5})
	// One board has a draft of its Dense companion, and another has a companion that missed a write.
	drafted, stale := newBoardNamed(t, c, "{a}drafted", nil), newBoardNamed(t, c, "{a}stale", &ranking.Options{Ties: ranking.Dense})
	fill(t, drafted, scored{"ann", 1}, scored{"bob", 2}, scored{"cy", 3})
	require.NoError(t, c.ZAdd(background, "ranking:~draft:ranking:{a}drafted", redis.Z{Member: "1", Score: 1}).Err())
	fill(t, stale, scored{"ann", 1})
	require.NoError(t, c.ZAdd(background, "ranking:{a}stale", redis.Z{Member: "bob", Score: 2}).Err())

	// The move begins between two chunks of a Replace, which fails and deletes what it has staged.
	var move *redistest.Migration
	require.Error(t, plain.Replace(background, func(yield func(ranking.Entry, error) bool) {
		entriesOf(players(1001, third)...)(yield)
		move = must(cluster.Migrate(background, "{a}"))
		yield(ranking.Entry{}, errors.New("no rows"))
	}))
	require.Empty(t, must(must(c.MasterForKey(background, "{a}")).Keys(background, "*staged*").Result()))

	for _, op := range operations {
		if slices.Contains(createKeys, op.name) {
			impatient, cancel := context.WithTimeout(background, 100*time.Millisecond)
			require.Error(t, op.do(impatient, plain), op.name)
			cancel()
			require.Equal(t, []ranking.Entry{entry(1, "alice", 1)}, collect(t, plain), op.name)
		}
	}
	require.ErrorIs(t, failure(newBoardNamed(t, c, "{a}race", nil).Increment(background, "bob", 1)), ranking.ErrMismatch)
	require.NoError(t, plain.Clear(background))
	require.NoError(t, drafted.Remove(background, "ann", "bob"))
	require.Zero(t, c.Exists(background, "ranking:~draft:ranking:{a}drafted").Val())
	impatient, cancel := context.WithTimeout(background, 200*time.Millisecond)
	defer cancel()
	err := failure(stale.Increment(impatient, "bob", 1))
	require.Error(t, err, "the companion has to be created again")
	require.NotContains(t, err.Error(), "non local key")
	for _, call := range stages[0] {
		call()
	}
	must(move.MoveKeys(background))
	for _, call := range stages[1] {
		call()
	}
	require.NoError(t, move.Finish(background))
	require.Equal(t, entry(1, "bob", 3), must(stale.Increment(background, "bob", 1)).Entry)
	require.NoError(t, failure(plain.IncrementOnce(background, "alice", 7, "op")))
	require.Equal(t, []ranking.Entry{entry(1, "alice", 7)}, collect(t, plain), "Clear has voided the operation")
}
