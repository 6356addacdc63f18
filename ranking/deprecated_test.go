package ranking_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

//lint:file-ignore SA1019 This file tests the deprecated names.

func TestDeprecatedMethods(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		opts.Order = ranking.Ascending
		b := newBoard(t, s.Client(t), &opts)
		require.Equal(t, standing(1, "ann", 5, 1), must(b.Best(background, "ann", 5)).Standing)
		require.EqualValues(t, 2, must(b.BestMany(background, []ranking.MemberScore{
			{Member: "ann", Score: 6}, {Member: "bob", Score: 3}, {Member: "bob", Score: 4}, {Member: "cy", Score: 9},
		}...)))
		require.Zero(t, must(b.BestMany(background, ranking.MemberScore{Member: "ann", Score: 5})))
		require.ErrorIs(t, failure(b.Best(background, "ann", math.NaN())), ranking.ErrScore)
		all := []ranking.Entry{entry(1, "bob", 3), entry(2, "ann", 5), entry(3, "cy", 9)}
		require.Equal(t, all[:2], must(b.ByScore(background, 3, 5, 9)))
		require.Equal(t, ranking.Page{Entries: all[2:], Total: 3, Pages: 2}, must(b.Page(background, 2, 2)))
		require.Empty(t, must(b.Page(background, math.MaxInt, math.MaxInt)).Entries)
		require.Error(t, failure(b.Page(background, 0, 1)))
		require.Error(t, failure(b.Trim(background, 0)))
		require.EqualValues(t, 2, must(b.Trim(background, 1)))
		require.Equal(t, all[:1], collect(t, b))
	})
}

func TestDeprecatedBestBelowTheCut(t *testing.T) {
	t.Parallel()
	opts := &ranking.Options{Order: ranking.Descending, Ties: ranking.Ordinal, MaxSize: 1}
	s := redistest.Mini(t)
	w, at := newWindows(t, s.Client(t), "game", []ranking.Window{{Period: ranking.AllTime}, {Period: ranking.Daily}}, opts), s.Now(t)
	fill(t, w.Board(ranking.AllTime), scored{"ann", 9})
	updates := must(w.Best(background, at, "bob", 5))
	require.Equal(t, []int{0, 1}, []int{updates[0].Rank, updates[1].Rank})
	require.ErrorIs(t, failure(w.Best(background, at, "cy", 1)), ranking.ErrNotFound)
	require.ErrorIs(t, failure(w.Board(ranking.AllTime).Best(background, "cy", 1)), ranking.ErrNotFound)
}
