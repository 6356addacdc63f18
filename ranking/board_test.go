package ranking_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// More members tie than a digit of their numbers can count.
func TestEarliestFirstWithManyTies(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
			b := newBoard(t, s.Client(t), &ranking.Options{Order: order, Ties: ranking.EarliestFirst})
			var want []ranking.Entry
			for i := range 200 {
				member := fmt.Sprint(i)
				fill(t, b, scored{member, 1})
				want = append(want, entry(i+1, member, 1))
			}
			require.Equal(t, want, collect(t, b))
		}
	})
}

func TestClimbed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, now, want int }{
		{3, 1, 2}, {1, 3, -2}, {2, 2, 0},
		{0, 1, 0},  // new
		{0, 0, 0},  // new, and not good enough
		{1, 0, -3}, // dropped off a board with three members
	} {
		u := ranking.Update{Standing: standing(c.now, "a", 1, 3), Previous: entry(c.before, "a", 1)}
		require.Equal(t, c.want, u.Climbed(), "from %d to %d", c.before, c.now)
	}
}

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

func TestBadOptions(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for _, bad := range []struct {
		name, reason string
		opts         *ranking.Options
	}{
		{"", "the name is empty", nil},
		{"~game", "begins with ~", nil},
		{"game", "has a { but no {tag}", &ranking.Options{Prefix: "a{"}},
		{"game", "Options.Order is 7, must be HighestFirst or LowestFirst", &ranking.Options{Order: 7}},
		{"game", "Options.Ties is 9, must be a rule from ByName to EarliestFirst", &ranking.Options{Ties: 9}},
		{"game", "Options.MaxSize is -1, must not be negative", &ranking.Options{MaxSize: -1}},
		{"game", "Options.TTL is 1µs, must be at least 1ms", &ranking.Options{TTL: time.Microsecond}},
		{"game", "Options.Timeout is -1s, must be at least 1ms", &ranking.Options{Timeout: -time.Second}},
		{"game", `Options.Prefix is "a:", must be empty with NoPrefix`, &ranking.Options{Prefix: "a:", NoPrefix: true}},
		{"", "the name is empty", &ranking.Options{NoPrefix: true}},
	} {
		_, err := ranking.New(c, bad.name, bad.opts)
		require.ErrorContains(t, err, bad.reason)
		require.ErrorContains(t, err, fmt.Sprintf("ranking: new %q: ", bad.name))
	}
	for _, c := range []*redis.Client{nil} {
		_, err := ranking.New(c, "game", nil)
		require.ErrorContains(t, err, "the client is nil")
	}
	_, err := ranking.New(nil, "game", nil)
	require.ErrorContains(t, err, "the client is nil")
}

func TestBadArgumentsSendNothing(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	sent, b := redistest.Count(c), newBoard(t, c, nil)
	fails := func(reason string) func(any, error) {
		return func(_ any, err error) {
			t.Helper()
			require.ErrorContains(t, err, reason)
		}
	}
	for _, write := range writesOf(b) {
		fails("the member is empty")(write(background, "", 1))
		fails("the member has 65537 bytes, must have at most 65536")(write(background, tooLong, 1))
		for _, score := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
			_, err := write(background, "alice", score)
			require.ErrorIs(t, err, ranking.ErrInvalidScore)
			require.ErrorContains(t, err, fmt.Sprint(score))
		}
	}
	fails("the operation is empty")(b.IncrementOnce(background, "a", 1, ""))
	fails("the member is empty")(b.Get(background, ""))
	fails("the member is empty")(b.GetMany(background, "a", ""))
	fails("the member is empty")(b.Around(background, "", 1, 1))
	fails("above is -1 and below is 1")(b.Around(background, "a", -1, 1))
	fails("n is 0, must be at least 1")(b.Top(background, 0))
	fails("n is 0, must be at least 1")(b.Between(background, 0, 1, 0))
	fails("a bound is NaN")(b.Between(background, math.NaN(), 1, 1))
	fails("first is 0, must be at least 1")(b.Range(background, 0, 1))
	fails("the member is empty")(nil, b.Remove(background, "a", ""))
	fails("a bound is NaN")(b.CountBetween(background, 0, math.NaN()))
	fails("invalid score: +Inf")(b.RankOf(background, math.Inf(1)))
	fails("entries is nil")(nil, b.Replace(background, nil))
	fails("deltas has 1001 members, must have at most 1000")(nil, b.IncrementMany(background, numbered(1001, third)))
	fails("the operation has 65537 bytes, must have at most 65536")(b.IncrementOnce(background, "a", 1, tooLong))
	fails("how is 7")(nil, b.Merge(background, 7, b))
	fails("no boards are given")(nil, b.Merge(background, ranking.Sum))
	fails("board 0 is nil")(nil, b.Merge(background, ranking.Sum, nil))
	friends, err := b.GetMany(background)
	require.NoError(t, err)
	require.Empty(t, friends)
	require.NoError(t, b.SetMany(background, nil))
	require.NoError(t, b.Remove(background))
	require.Zero(t, sent.Trips())
}

type write = func(ctx context.Context, member string, score float64) (ranking.Update, error)

// writesOf returns all methods that write a score. The Update of SetMany has only the score.
func writesOf(b *ranking.Leaderboard) map[string]write {
	return map[string]write{
		"set": b.Set, "set best": b.SetBest, "increment": b.Increment,
		"increment once": func(ctx context.Context, member string, delta float64) (ranking.Update, error) {
			return b.IncrementOnce(ctx, member, delta, redistest.ID())
		},
		"set many": func(ctx context.Context, member string, score float64) (ranking.Update, error) {
			err := b.SetMany(ctx, map[string]float64{member: score, "other": 1})
			return ranking.Update{Standing: standing(0, member, score+0, 0)}, err
		},
	}
}

// Names may have any bytes. Redis stores boards in another way from 129 members or 65 bytes on.
func TestNames(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c := s.Client(t)
		for _, length := range []int{64, 65} {
			if s.IsReal() { // miniredis stores all boards in one way
				b, m := newBoard(t, c, &opts), newModel(&opts)
				for n := range 130 {
					member := strings.Repeat(string(rune('a'+n%26)), length-2) + string(rune(0x100+n))
					u, err := b.Set(background, member, float64(n/3))
					require.NoError(t, err)
					require.Equal(t, m.put(member, float64(n/3)), u)
				}
				require.Equal(t, m.entries(), collect(t, b))
			}
		}
		for _, member := range append(redistest.Hostile(), "-inf", "nan", "(5", strings.Repeat("k", maxLength)) {
			if member == "" || len(member) > maxLength {
				continue
			}
			b := newBoard(t, c, &opts)
			fill(t, b, scored{member, 5})
			u, err := b.IncrementOnce(background, member, 5, member)
			require.NoError(t, err)
			require.Equal(t, standing(1, member, 10, 1), u.Standing)
			require.Equal(t, []ranking.Entry{entry(1, member, 10)}, collect(t, b))
		}
	})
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

func TestJSON(t *testing.T) {
	t.Parallel()
	u := ranking.Update{Standing: standing(1, "alice", 5, 2), Previous: entry(2, "alice", 3)}
	text, err := json.Marshal(map[ranking.Period]ranking.Update{ranking.Weekly: u})
	require.NoError(t, err)
	require.JSONEq(t, `{"weekly": {"rank": 1, "member": "alice", "score": 5, "total": 2,
		"previous": {"rank": 2, "member": "alice", "score": 3}}}`, string(text))
	var back map[ranking.Period]ranking.Update
	require.NoError(t, json.Unmarshal(text, &back))
	require.Equal(t, u, back[ranking.Weekly])
	require.Error(t, json.Unmarshal([]byte(`{"yearly": {}}`), &back))
	_, err = json.Marshal(ranking.Period(9))
	require.ErrorContains(t, err, "Period(9)")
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

func TestStoredLongNames(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	require.NoError(t, c.ZAdd(background, "ranking:"+tooLong, redis.Z{Member: tooLong, Score: 1}).Err())
	b := newBoardNamed(t, c, tooLong, nil)
	for _, op := range operations {
		if op.writes {
			err := op.do(background, b)
			require.ErrorContains(t, err, "the name has 65537 bytes", op.name)
			require.Less(t, len(err.Error()), 400)
		}
	}
	require.ErrorContains(t, failure(newWindows(t, c, tooLong, everyWindow, nil).Set(background, now, "a", 1)), "the name has")
	require.Equal(t, standing(1, tooLong, 1, 1), must(b.Get(background, tooLong)))
	require.NoError(t, b.Remove(background, tooLong))
	require.Empty(t, collect(t, b))
}

func TestNoPrefix(t *testing.T) {
	t.Parallel()
	cluster := redistest.OneNode(t).Client(t)
	for kind, opts := range kinds {
		key := "~" + redistest.ID() + "}"
		opts.NoPrefix = true
		require.NoError(t, cluster.ZAdd(background, key, redis.Z{Member: "alice", Score: 7}).Err())
		b := newBoardNamed(t, cluster, key, &opts)
		require.Equal(t, []ranking.Entry{entry(1, "alice", 7)}, collect(t, b))
		for _, op := range operationsOf(opts) {
			require.NoError(t, op.do(background, b), "%s, %s", kind, op.name)
		}
	}

	// The user may touch nothing but the sorted set.
	b := newBoardNamed(t, restricted(t, redistest.Real(t), "~scores"), "scores", &ranking.Options{NoPrefix: true})
	fill(t, b, scored{"alice", 7})
	require.Equal(t, standing(1, "alice", 7, 1), must(b.Get(background, "alice")))
	require.NoError(t, b.Clear(background))
}
