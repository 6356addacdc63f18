package ranking_test

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// A board that is far too large is cut in steps, which do not block Redis for long.
func TestMaxSizeOfALargeBoard(t *testing.T) {
	t.Parallel()
	c, name := redistest.Real(t).Client(t), redistest.ID()
	plain, b := newBoardNamed(t, c, name, nil), newBoardNamed(t, c, name, &ranking.Options{MaxSize: 7})
	require.NoError(t, plain.SetMany(background, numbered(25_000, func(i int) float64 { return float64(i) })))
	for _, total := range []int{15_001, 5002, 7, 7} {
		u, err := b.Set(background, redistest.ID(), 1e6)
		require.NoError(t, err)
		require.Equal(t, total, u.Total)
	}
}

// Scores come back bit for bit, except that -0 becomes 0.
func TestScoresAreExact(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		b, tenth, fifth := newBoard(t, s.Client(t), nil), 0.1, 0.2
		for _, score := range []float64{
			0, math.Copysign(0, -1), 0.1, tenth + fifth, math.Pi, 1e300, math.MaxFloat64, -math.MaxFloat64,
			math.SmallestNonzeroFloat64, 2.2250738585072014e-308, 1<<53 - 1, 1<<53 + 2, 1e15, 1e21,
			1.7000000001234e15, 1700000000123.4561,
		} {
			for name, write := range writesOf(b) {
				require.NoError(t, b.Remove(background, "m"))
				u, err := write(background, "m", score)
				require.NoError(t, err)
				got, err := b.Get(background, "m")
				require.NoError(t, err)
				around, err := b.Around(background, "m", 0, 0)
				require.NoError(t, err)
				between, err := b.Between(background, score, score, 1000)
				require.NoError(t, err)
				require.Contains(t, between, got.Entry, "%s %v", name, score)
				for _, read := range []float64{u.Score, got.Score, around[0].Score} {
					require.Equal(t, math.Float64bits(score+0), math.Float64bits(read), "%s %v", name, score)
				}
			}
		}
	})
}

func TestIncrementMany(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		b := newBoard(t, s.Client(t), &opts)
		fill(t, b, scored{"bob", 2}, scored{"zed", math.MaxFloat64})
		require.NoError(t, b.IncrementMany(background, map[string]float64{"ann": 5, "bob": 3}))
		require.ErrorIs(t, b.IncrementMany(background, map[string]float64{"ann": 1, "zed": math.MaxFloat64}), ranking.ErrInvalidScore)
		require.Equal(t, modelOf(opts, scored{"ann", 5}, scored{"bob", 5}, scored{"zed", math.MaxFloat64}).entries(), collect(t, b))
	})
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

func TestIncrementOnceAfterADay(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	b := newBoard(t, s.Client(t), nil)
	for _, step := range []struct {
		wait  time.Duration
		score float64
	}{{0, 5}, {24*time.Hour - time.Second, 5}, {2 * time.Second, 10}} {
		s.Advance(t, step.wait)
		u, err := b.IncrementOnce(background, "alice", 5, "op")
		require.NoError(t, err)
		require.Equal(t, step.score, u.Score)
	}
}

func TestReplayAfterClear(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name, at := s.Client(t), redistest.ID(), s.MidHour(t)
		b, w := newBoard(t, c, nil), newWindows(t, c, name, everyWindow, nil)
		for _, points := range []float64{100, 10, 1} {
			for range 2 {
				require.Equal(t, points, must(b.IncrementOnce(background, "ann", points, "match")).Score)
				require.Equal(t, []ranking.Entry{entry(1, "ann", points)}, collect(t, b))
				require.NoError(t, b.Replace(background, b.All(background)), "it keeps the records")

				updates := must(w.IncrementOnce(background, at, "ann", points, "match"))
				for period, want := range map[ranking.Period]float64{ranking.Daily: points, ranking.Weekly: 100, ranking.AllTime: points} {
					require.Equal(t, want, updates[period].Score, period)
					require.Equal(t, []ranking.Entry{entry(1, "ann", want)}, collect(t, w.Board(period)), period)
				}
			}
			for _, cleared := range []*ranking.Leaderboard{b, w.Board(ranking.Daily), newBoardNamed(t, c, name, nil)} {
				require.NoError(t, cleared.Clear(background))
			}
		}
	})
}
