package ranking_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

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

// A board without companions works while its slot migrates, and a mismatch is still no wrong answer.
func TestMigratingSlot(t *testing.T) {
	t.Parallel()
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	c := cluster.Client(t)
	plain, dense := newBoardNamed(t, c, "{a}plain", nil), newBoardNamed(t, c, "{a}dense", &ranking.Options{Ties: ranking.Dense})
	fill(t, plain, scored{"alice", 1})
	fill(t, dense, scored{"alice", 1})
	require.NoError(t, failure(plain.IncrementOnce(background, "alice", 1, "op")))
	fill(t, newBoardNamed(t, c, "{a}race", &ranking.Options{Ties: ranking.EarliestFirst}), scored{"ann", 5}, scored{"bob", 5})
	move := must(cluster.Migrate(background, "{a}"))
	for _, op := range operations {
		if !slices.Contains([]string{"IncrementOnce", "Merge", "Replace"}, op.name) { // they create keys
			require.NoError(t, op.do(background, plain), op.name)
			require.NoError(t, op.do(background, dense), op.name)
		}
	}
	require.ErrorIs(t, failure(newBoardNamed(t, c, "{a}race", nil).Increment(background, "bob", 1)), ranking.ErrMismatch)
	must(move.MoveKeys(background))
	require.NoError(t, move.Finish(background))
	require.NoError(t, failure(plain.IncrementOnce(background, "alice", 7, "op")))
	require.Equal(t, []ranking.Entry{entry(1, "alice", 7)}, collect(t, plain), "the last operation was Clear")
}
