package ranking_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// numbered returns scores of the members m00000, m00001 and so on.
func numbered(n int, score func(i int) float64) map[string]float64 {
	many := map[string]float64{}
	for i := range n {
		many[fmt.Sprintf("m%05d", i)] = score(i)
	}
	return many
}

func TestThousandsOfMembersAtOnce(t *testing.T) {
	t.Parallel()
	for kind, opts := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := redistest.Real(t).Client(t)
			opts.MaxSize = 0
			b, m := newBoard(t, c, &opts), newModel(&opts)
			fill(t, b, scored{"m00005", 3})
			m.store("m00005", 3)
			many := numbered(2001, func(i int) float64 { return float64(i / 3) })
			members := slices.Sorted(maps.Keys(many))
			for _, member := range members {
				m.store(member, many[member])
			}
			sent := redistest.Count(c)
			require.NoError(t, b.SetMany(background, many))
			require.Equal(t, 3, sent.Trips(), "1000 members in each")
			require.Equal(t, m.entries(), collect(t, b))
			all, err := b.GetMany(background, append(members, "nobody")...)
			require.NoError(t, err)
			require.Equal(t, m.entries(), all)
			require.NoError(t, b.Remove(background, append(members, "nobody")...))
			require.Empty(t, collect(t, b))
		})
	}
}

func TestEveryWriteRenewsTheTTL(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name := s.Client(t), redistest.ID()
		opts.TTL = time.Hour
		b := newBoardNamed(t, c, name, &opts)
		fill(t, b, scored{"a", 1}, scored{"b", 1}, scored{"c", 2})
		for _, op := range operationsOf(opts) {
			if !op.writes {
				continue
			}
			for _, key := range keysOf(t, c, name) {
				require.NoError(t, c.PExpire(background, key, 30*time.Minute).Err())
			}
			require.NoError(t, op.do(background, b))
			for _, key := range keysOf(t, c, name) {
				if !strings.Contains(key, "~once:") {
					require.Greater(t, c.PTTL(background, key).Val(), 45*time.Minute, "%s after %s", key, op.name)
				}
			}
		}
	})
}

func TestMerge(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name := s.Client(t), redistest.ID()
		saturday, sunday := newBoard(t, c, nil), newBoard(t, c, &ranking.Options{Ties: ranking.Dense})
		to := newBoardNamed(t, c, name, &opts)
		if opts.Ties == ranking.EarliestFirst {
			require.ErrorContains(t, to.Merge(background, ranking.Max, sunday), "boards with EarliestFirst cannot be merged")
			require.ErrorContains(t, sunday.Merge(background, ranking.Max, to), "boards with EarliestFirst cannot be merged")
			return
		}
		opts.MaxSize = 3
		m := newModel(&opts)
		to = newBoardNamed(t, c, name, &opts)
		fill(t, saturday, scored{"x", 1}, scored{"y", 5}, scored{"q", -10})
		fill(t, sunday, scored{"x", 4}, scored{"z", 5})
		for how, x := range map[ranking.Aggregate]float64{ranking.Sum: 5, ranking.Min: 1, ranking.Max: 4} {
			fill(t, to, scored{"gone", 100})
			require.NoError(t, to.Merge(background, how, saturday, sunday), "any names on a single server")
			m.scores = map[string]float64{"x": x, "y": 5, "z": 5, "q": -10}
			m.cut()
			require.Equal(t, m.entries(), collect(t, to))
		}
		require.NoError(t, to.Merge(background, ranking.Sum, to, saturday), "b may be one of them")
		got, err := to.Get(background, "y")
		require.NoError(t, err)
		require.EqualValues(t, 10, got.Score)

		fill(t, saturday, scored{"x", math.MaxFloat64})
		before := collect(t, to)
		require.ErrorIs(t, to.Merge(background, ranking.Sum, saturday, saturday), ranking.ErrInvalidScore)
		require.Equal(t, before, collect(t, to))
		require.NoError(t, to.Merge(background, ranking.Sum, newBoard(t, c, nil)))
		require.Empty(t, keysOf(t, c, name), "a merge of empty boards")
	})
}

// If boards can be on different servers, Merge must not take a board that it cannot see for an
// empty one.
func TestMergeOnSeveralServers(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		if !strings.Contains(name, "cluster") && !strings.Contains(name, "ring") || name == "cluster of one" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			a, b := newBoard(t, c, nil), newBoard(t, c, nil)
			fill(t, a, scored{"x", 1})
			fill(t, b, scored{"x", 2})
			require.Error(t, a.Merge(background, ranking.Sum, a, b))
			require.Equal(t, []ranking.Entry{entry(1, "x", 1)}, collect(t, a))
			tag := "{" + redistest.ID() + "}"
			a, b = newBoardNamed(t, c, tag+"a", nil), newBoardNamed(t, c, tag+"b", nil)
			fill(t, b, scored{"x", 2})
			require.NoError(t, a.Merge(background, ranking.Sum, a, b))
			require.Equal(t, []ranking.Entry{entry(1, "x", 2)}, collect(t, a))
		})
	}
	hidden := struct{ redispatterns.Client }{redistest.Mini(t).Client(t)}
	a, b := newBoard(t, hidden, nil), newBoard(t, hidden, nil)
	require.ErrorContains(t, a.Merge(background, ranking.Sum, b), "give their names the same {tag}")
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

// Members enter and leave the same ties within one call.
func TestIncrementManyAmongTies(t *testing.T) {
	t.Parallel()
	c, random := redistest.Real(t).Client(t), rand.New(rand.NewPCG(5, 6))
	for _, opts := range rules() {
		b, m, totals := newBoard(t, c, &opts), newModel(&opts), map[string]float64{}
		for range 25 {
			deltas := map[string]float64{}
			for _, member := range []string{"a", "b", "c", "d", "e", "f", "g"} {
				if delta := float64(random.IntN(5)-2) / 2; delta != 0 {
					deltas[member] = delta
					totals[member] += delta
					m.store(member, totals[member])
				}
			}
			require.NoError(t, b.IncrementMany(background, deltas))
			require.Equal(t, m.entries(), collect(t, b))
		}
	}
}
