package sharded

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestSetManyAndAll(t *testing.T) {
	t.Parallel()
	c, scores := redistest.ThreeMasters(t).Client(t), map[string]float64{}
	for i := range 2500 {
		scores[fmt.Sprint("m", i)] = float64(i % 700)
	}
	for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
		b := newBoard(t, c, 3, &Options{Order: order})
		one := must(ranking.New(c, redistest.ID(), &ranking.Options{Order: order, Ties: ranking.Competition}))
		require.NoError(t, b.SetMany(background, scores))
		require.NoError(t, one.SetMany(background, scores))
		want := must(one.Top(background, math.MaxInt))
		require.Equal(t, want, must(collect(b)))
		require.Equal(t, want[:2000], must(b.Top(background, 2000)))
	}
}

func TestIncrementOnce(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	b := must(New(c, "game", 4, nil))
	must(b.Set(background, "bob", 100))
	first := must(b.IncrementOnce(background, "player:alice", 5, "match"))
	must(b.IncrementOnce(background, "player:alice", 1, "next match"))
	require.Equal(t, first, must(b.IncrementOnce(background, "player:alice", 5, "match")), "she is not ahead of herself")

	require.NoError(t, c.HSet(background, "ranking:~shard:4:{1}:~firstonce:ranking:~shard:4:{1}:game:0", "in format 1", "").Err())
	require.Equal(t, ranking.Entry{Rank: 2, Member: "player:alice", Score: 6},
		must(b.IncrementOnce(background, "player:alice", 5, "in format 1")).Entry)

	require.NoError(t, b.Clear(background))
	must(b.IncrementOnce(background, "player:alice", 5, "match"))
	require.Equal(t, []ranking.Entry{{Rank: 1, Member: "player:alice", Score: 5}}, must(collect(b)))
}
