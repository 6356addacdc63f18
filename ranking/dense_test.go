package ranking_test

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// The first write with Dense builds the companion, while writers with other options continue.
func TestBuildingTheDenseCompanion(t *testing.T) {
	t.Parallel()
	s, dense := redistest.Real(t), ranking.Options{Ties: ranking.Dense}
	s.OnlyOurs(t)
	c, name, scores := s.Client(t), redistest.ID(), players(4000, func(i int) float64 { return float64(i) / 10 })
	plain, m := newBoardNamed(t, c, name, nil), modelOf(dense, scores...)
	require.NoError(t, plain.Replace(background, entriesOf(scores...)))
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	b := newBoardNamed(t, interrupted(t, s, func(trip int) {
		if trip == 3 {
			cancel()
		}
		for _, moved := range []scored{{scores[trip].member, 1000.1 + float64(trip)}, {scores[3999-trip].member, -float64(trip)}} {
			fill(t, plain, moved)
			m.store(moved.member, moved.score)
		}
		require.NoError(t, plain.Remove(background, scores[100+trip].member))
		delete(m.scores, scores[100+trip].member)
	}), name, &dense)

	err := failure(b.Increment(ctx, "new", 50))
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, ranking.ErrNoReply)
	requireOthersExpire(t, c, name)
	require.NoError(t, failure(b.Increment(background, "new", 50)))
	m.store("new", 50)
	companion, all := "ranking:~scores:{ranking:"+name+"}", m.entries()
	check := func() {
		require.Equal(t, all, collect(t, newBoardNamed(t, c, name, &dense)))
		require.ElementsMatch(t, []string{"ranking:" + name, companion}, keysOf(t, c, name))
		require.EqualValues(t, all[len(all)-1].Rank, c.ZCard(background, companion).Val())
		require.EqualValues(t, -1, c.PTTL(background, companion).Val())
	}
	check()
	require.NoError(t, c.Del(background, companion).Err())
	fill(t, newBoardNamed(t, restricted(t, s, oldACL...), name, &dense), scored{"new", 50})
	check()
}

// Other programs, and earlier releases with other options, leave companions that do not fit.
func TestStaleCompanions(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		add := func(member string, score float64) {
			require.NoError(t, c.ZAdd(background, "ranking:"+name, redis.Z{Member: member, Score: score}).Err())
		}
		race, plain := newBoardNamed(t, c, name, &ranking.Options{Ties: ranking.EarliestFirst}), newBoardNamed(t, c, name, nil)
		fill(t, race, scored{"ann", 5}, scored{"bob", 5}, scored{"cy", 5})
		add("cy", 1)
		require.NoError(t, plain.Remove(background, "cy"))
		require.Len(t, collect(t, race), 2, "both rows of cy are gone")

		require.NoError(t, c.Del(background, "ranking:"+name).Err())
		add("bob", 1)
		require.Equal(t, standing(1, "bob", 2, 1), must(plain.Increment(background, "bob", 1)).Standing)

		dense := newBoardNamed(t, c, name, &ranking.Options{Ties: ranking.Dense})
		fill(t, dense, scored{"ann", 1})
		add("cy", 9)
		add("\x00a binary name", 8)
		require.Equal(t, 2, must(dense.Get(background, "\x00a binary name")).Rank)
		require.Equal(t, "\x00a binary name", must(race.Top(background, 2))[1].Member)
		require.Equal(t, 4, must(dense.Set(background, "cy", 0)).Rank)
	})
}
