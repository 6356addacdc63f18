package ranking_test

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestEmptyBoard(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name := s.Client(t), redistest.ID()
		b := newBoardNamed(t, c, name, &opts)
		for _, empty := range []func(){
			func() {},
			func() { require.NoError(t, b.Remove(background, "alice", "alice", "nobody", "bob")) },
			func() { require.NoError(t, b.Clear(background)) },
		} {
			empty()
			require.Subset(t, []string{"ranking:~epoch:{ranking:" + name + "}"}, keysOf(t, c, name))
			n, err := b.Count(background)
			require.NoError(t, err)
			require.Zero(t, n)
			top, err := b.Top(background, 10)
			require.NoError(t, err)
			require.Empty(t, top)
			got, err := b.Get(background, "alice")
			require.ErrorIs(t, err, ranking.ErrNotFound)
			require.Zero(t, got)
			_, err = b.Around(background, "alice", 1, 1)
			require.ErrorIs(t, err, ranking.ErrNotFound)
			require.Empty(t, collect(t, b))
			fill(t, b, scored{"alice", 0}, scored{"bob", 0})
		}
	})
}

func TestReadsWithHugeNumbers(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		for _, ties := range []ranking.Ties{ranking.ByName, ranking.Competition} {
			b := newBoard(t, s.Client(t), &ranking.Options{Ties: ties})
			fill(t, b, scored{"a", 3}, scored{"b", 2}, scored{"c", 1})
			all := []ranking.Entry{entry(1, "a", 3), entry(2, "b", 2), entry(3, "c", 1)}
			reads := func(want []ranking.Entry) func([]ranking.Entry, error) {
				return func(got []ranking.Entry, err error) {
					t.Helper()
					require.NoError(t, err)
					require.True(t, slices.Equal(want, got), "%v instead of %v", got, want)
				}
			}
			reads(all)(b.Top(background, math.MaxInt))
			reads(all[1:])(b.Range(background, 2, math.MaxInt))
			reads(nil)(b.Range(background, math.MaxInt, math.MaxInt))
			reads(nil)(b.Range(background, 2, math.MinInt))
			reads(all)(b.Around(background, "b", math.MaxInt, math.MaxInt))
			reads(all)(b.Between(background, math.Inf(-1), math.Inf(1), math.MaxInt))
		}
	})
}

func TestEmptyPagesAsJSON(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for kind, opts := range kinds {
		b := newBoard(t, c, &opts)
		pages := [][]ranking.Entry{
			must(b.Top(background, 5000)), must(b.Range(background, 11, 20)), must(b.Range(background, 2, 1)),
			must(b.Between(background, 0, 1, 1)), must(b.GetMany(background)), must(b.GetMany(background, "a")),
		}
		require.Equal(t, "[[],[],[],[],[],[]]", string(must(json.Marshal(pages))), kind)
	}
}

func TestRankOf(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		opts.MaxSize = min(opts.MaxSize, 7)
		b, bestName := newBoard(t, s.Client(t), &opts), [...]string{ranking.HighestFirst: "z", ranking.LowestFirst: "a"}[opts.Order]
		require.Equal(t, 1, must(b.RankOf(background, 0)))
		require.NoError(t, b.SetMany(background, numbered(7, third)))
		for score := -0.5; score < 3; score += 0.5 {
			require.Equal(t, modelOf(opts, players(7, third)...).put(bestName, score).Rank, must(b.RankOf(background, score)), score)
		}
	})
}

// A member that stays where it is is yielded exactly once, whatever others do between two pages.
func TestAllWhileOthersWrite(t *testing.T) {
	t.Parallel()
	for kind, opts := range kinds {
		opts.MaxSize = 0
		for ties, score := range map[string]func(i int) float64{
			"all tie": func(int) float64 { return 1 }, "none tie": func(i int) float64 { return float64(i) },
			"some tie": func(i int) float64 { return float64(i % 7) },
		} {
			t.Run(kind+", "+ties, func(t *testing.T) {
				t.Parallel()
				b := newBoard(t, redistest.Real(t).Client(t), &opts)
				best := 10_000.
				if opts.Order == ranking.LowestFirst {
					best = -1
				}
				require.NoError(t, b.SetMany(background, numbered(1200, score)))
				seen := map[string]int{}
				for e, err := range b.All(background) {
					require.NoError(t, err)
					seen[e.Member]++
					switch len(seen) { // the last row of a page
					case 500:
						require.NoError(t, b.Remove(background, e.Member))
						fill(t, b, scored{"new and best", best})
					case 1000:
						fill(t, b, scored{e.Member, best})
					}
				}
				require.Len(t, seen, 1200)
				for member, n := range seen {
					require.Equal(t, 1, n, member)
				}
			})
		}
	}
}

// A backup must not pass for complete if its source expires or is evicted half way.
func TestAllOfAVanishingBoard(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		for members, isComplete := range map[int]bool{500: true, 501: false} {
			name := redistest.ID()
			b := newBoardNamed(t, c, name, nil)
			require.NoError(t, b.Replace(background, randomPlayers(members, 1e7)))
			var last error
			for e, err := range b.All(background) {
				if last = err; e.Rank == 1 {
					require.NoError(t, c.PExpire(background, "ranking:"+name, 0).Err())
				}
			}
			require.Equal(t, isComplete, last == nil, "%d members: %v", members, last)
		}
	})
}
