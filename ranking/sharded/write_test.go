package sharded

import (
	"fmt"
	"math"
	"testing"
	"time"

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

// The slots of a shard and of the marker migrate. Only IncrementOnce has to wait for that, because it needs a
// new key beside the shard.
func TestMigratingSlots(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	c := cluster.Client(t)
	for _, keys := range redistest.Placements {
		b := must(New(c, string(keys), 2, &Options{TTL: time.Hour}))
		must(b.Set(background, "alice", 1))
		finishShard, finishMarker := cluster.HoldMigration(t, b.shardOf("alice").key, keys), cluster.HoldMigration(t, b.marker, keys)

		must(b.SetBest(background, "alice", 2))
		must(b.Increment(background, "alice", 1))
		require.NoError(t, b.SetMany(background, map[string]float64{"bob": 2, "carol": 1}))
		want := []ranking.Entry{{Rank: 1, Member: "alice", Score: 3}, {Rank: 2, Member: "bob", Score: 2}, {Rank: 3, Member: "carol", Score: 1}}
		require.Equal(t, want, must(b.Top(background, 10)))
		require.Equal(t, want, must(collect(b)))
		require.Equal(t, want, must(b.GetMany(background, "carol", "bob", "alice")))
		require.Equal(t, want[0], must(b.Get(background, "alice")).Entry)
		require.NoError(t, b.Remove(background, "alice", "bob", "carol", "nobody"))
		require.Zero(t, must(b.Count(background)))
		require.NoError(t, b.Clear(background))
		must(b.Set(background, "alice", 1))

		finishShard()
		finishMarker()
		require.EqualValues(t, 2, must(b.IncrementOnce(background, "alice", 1, "op")).Score)
	}
}
