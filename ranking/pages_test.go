package ranking_test

import (
	"maps"
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestLongReads(t *testing.T) {
	t.Parallel()
	c, scores := redistest.Real(t).Client(t), players(2300, third)
	for _, opts := range rules() {
		name, written := redistest.ID(), opts
		if opts.Ties == ranking.Dense { // without its companion
			written.Ties = ranking.ByName
		}
		require.NoError(t, newBoardNamed(t, c, name, &written).Replace(background, entriesOf(scores...)))
		b, all := newBoardNamed(t, c, name, &opts), modelOf(opts, scores...).entries()
		keys := keysOf(t, c, name)
		require.Equal(t, all, collect(t, b))
		require.Equal(t, all, must(b.Top(background, math.MaxInt)))
		require.Equal(t, all[1100:2202], must(b.Range(background, 1101, 2202)))
		require.Equal(t, all[50:2201], must(b.Around(background, all[1200].Member, 1150, 1000)))
		require.Equal(t, all[2299], must(b.Get(background, all[2299].Member)).Entry)
		require.Equal(t, []ranking.Entry{all[7], all[900], all[1500], all[2200]},
			must(b.GetMany(background, all[7].Member, all[900].Member, all[1500].Member, all[2200].Member)))
		between := slices.DeleteFunc(all, func(e ranking.Entry) bool { return e.Score < 10 || e.Score > 700 })
		require.Equal(t, between, must(b.Between(background, 10, 700, math.MaxInt)))
		require.EqualValues(t, len(between), must(b.CountBetween(background, 10, 700)))
		rank := must(b.RankOf(background, 380.5))
		require.ElementsMatch(t, keys, keysOf(t, c, name), "reads write nothing")
		require.Equal(t, rank, must(b.Set(background, "new", 380.5)).Rank)
	}
}

func TestLongReadsWhileOthersWrite(t *testing.T) {
	t.Parallel()
	s, name := redistest.Real(t), redistest.ID()
	direct := newBoardNamed(t, s.Client(t), name, nil)
	after := func(write func()) *ranking.Leaderboard {
		require.NoError(t, direct.Replace(background, entriesOf(players(1500, third)...)))
		once := sync.OnceFunc(write)
		return newBoardNamed(t, interrupted(t, s, func(int) { once() }), name, nil)
	}
	replace := func() {
		require.NoError(t, direct.Replace(background, entriesOf(players(1200, func(int) float64 { return 1 })...)))
	}
	top := must(after(replace).Top(background, 5000))
	require.Equal(t, collect(t, direct), top)
	found := must(after(replace).GetMany(background, slices.Collect(maps.Keys(numbered(1500, third)))...))
	require.Equal(t, collect(t, direct), found)
	for _, write := range []func(){replace, func() { require.NoError(t, direct.Clear(background)) }} {
		backup := newBoard(t, s.Client(t), nil)
		require.ErrorContains(t, backup.Replace(background, after(write).All(background)), "replaced while it was being read")
	}

	top = must(after(func() { fill(t, direct, scored{"m01499", -1}) }).Top(background, 5000))
	require.Len(t, top, 1500, "the leader has fallen to the second page")
	require.Equal(t, 1500, top[1499].Rank)
	around := must(after(func() { fill(t, direct, scored{"m00000", 1e6}) }).Around(background, "m00000", 1400, 1))
	require.Equal(t, collect(t, direct)[:2], around)
}

func TestLongGetManyWhileASmallBoardIsReplaced(t *testing.T) {
	t.Parallel()
	s, names := redistest.Real(t), slices.Collect(maps.Keys(numbered(1001, third)))
	for _, ties := range []ranking.Ties{ranking.ByName, ranking.Competition, ranking.Dense, ranking.EarliestFirst} {
		for _, size := range []int{7, 600} {
			name, opts := redistest.ID(), &ranking.Options{Ties: ties}
			direct := newBoardNamed(t, s.Client(t), name, opts)
			fill(t, direct, scored{"m00000", -1}, scored{"m01000", -2})
			replace := sync.OnceFunc(func() {
				scores := append(players(size, third), scored{"m01000", 1}, scored{"stranger", 1e6})
				require.NoError(t, direct.Replace(background, entriesOf(scores...)))
			})
			reader := newBoardNamed(t, interrupted(t, s, func(int) { replace() }), name, opts)
			found := must(reader.GetMany(background, names...))
			require.Equal(t, collect(t, direct)[1:], found, "ties %v, %d members", ties, size)
		}
	}
}
