package ranking_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// A merge in chunks has the result of ZUNIONSTORE.
func TestLargeMerge(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		var keys []string
		var sources []*ranking.Leaderboard
		for k, n := range []int{0, 100, 800, 1300} {
			name, scores := redistest.ID(), numbered(n, func(i int) float64 { return float64(i*k%97-40) / 7 })
			b := newBoardNamed(t, c, name, nil)
			require.NoError(t, b.SetMany(background, scores))
			require.NoError(t, b.Remove(background, fmt.Sprintf("m%05d", k)))
			keys, sources = append(keys, "ranking:"+name), append(sources, b)
		}
		for how, aggregate := range map[ranking.Aggregate]string{ranking.Sum: "SUM", ranking.Min: "MIN", ranking.Max: "MAX"} {
			name, opts := redistest.ID(), ranking.Options{MaxSize: 200 * int(how)}
			if s.IsReal() {
				opts.Ties = ranking.Dense
			}
			m, b := newModel(&opts), newBoardNamed(t, c, name, &opts)
			for _, z := range must(c.ZUnionWithScores(background, redis.ZStore{Keys: keys, Aggregate: aggregate}).Result()) {
				m.store(z.Member.(string), z.Score)
			}
			m.cut()
			require.NoError(t, b.Merge(background, how, sources...))
			require.Equal(t, m.entries(), collect(t, b), aggregate)
			for _, key := range keysOf(t, c, name) {
				require.EqualValues(t, -1, c.PTTL(background, key).Val(), key)
			}
		}
		fill(t, sources[3], scored{"huge", math.MaxFloat64})
		require.ErrorIs(t, sources[0].Merge(background, ranking.Sum, sources[3], sources[3]), ranking.ErrInvalidScore)
		require.Empty(t, collect(t, sources[0]))
	})
}

func TestLargeMergeWhileOthersWrite(t *testing.T) {
	t.Parallel()
	s, name, random := redistest.Real(t), redistest.ID(), rand.New(rand.NewPCG(3, 4))
	direct := newBoardNamed(t, s.Client(t), name, nil)
	shuffle := func(int) {
		require.NoError(t, direct.SetMany(background, numbered(3000, func(int) float64 { return 2 + random.Float64() })))
	}
	merged := func(between func(int)) []ranking.Entry {
		c, target := interrupted(t, s, between), redistest.ID()
		source := newBoardNamed(t, c, name, nil)
		require.NoError(t, newBoardNamed(t, c, target, nil).Merge(background, ranking.Sum, source, source))
		return collect(t, newBoardNamed(t, s.Client(t), target, nil))
	}
	shuffle(0)
	all := merged(shuffle)
	require.Len(t, all, 3000)
	require.InDelta(t, 5, all[0].Score, 1)
	require.InDelta(t, 5, all[2999].Score, 1)

	require.Equal(t, []ranking.Entry{entry(1, "new", 2)}, merged(func(trip int) {
		if trip == 2 {
			require.NoError(t, direct.Replace(background, entriesOf(scored{"new", 1})))
		}
	}))
}

func TestLargeMergeAsOneScript(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
	for _, denied := range []string{"-zscan", "-zmscore", "-persist", "-keys"} {
		c, dense := restricted(t, s, "~*", denied), &ranking.Options{Ties: ranking.Dense}
		source, target := newBoard(t, c, dense), newBoard(t, c, dense)
		if denied == "-keys" { // Merge has what it needs
			target = source
		}
		require.NoError(t, source.SetMany(background, numbered(2100, third)))
		want, trips := collect(t, source), 0
		c.AddHook(afterTrip(func(redis.Cmder) { trips++ }))
		require.NoError(t, target.Merge(background, ranking.Sum, source))
		require.Equal(t, 2, trips, denied)
		require.Equal(t, want, collect(t, target))
	}
}

func TestMergeWithAnotherClient(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	target := newBoardNamed(t, s.Client(t), "game", nil)
	fill(t, target, scored{"ann", 1})
	merge := func(c *redis.Client) error {
		source := newBoardNamed(t, c, "backup", nil)
		fill(t, source, scored{"ann", 5})
		return target.Merge(background, ranking.Sum, source)
	}
	for _, c := range []*redis.Client{redistest.Mini(t).Client(t), s.Client(t, func(o *redis.Options) { o.DB = 1 })} {
		require.ErrorContains(t, merge(c), "in another database or on another server")
		require.Equal(t, []ranking.Entry{entry(1, "ann", 1)}, collect(t, target))
	}
	require.NoError(t, merge(s.Proxy(t).Client(t)), "the same database under another address")
	require.Equal(t, []ranking.Entry{entry(1, "ann", 5)}, collect(t, target))
	require.Len(t, s.Mini.Keys(), 2)
}

func TestMergeOfExpiredWindows(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for _, keep := range []struct{ written, read time.Duration }{{day, day}, {day, 9 * day}, {9 * day, day}} {
		s := redistest.Mini(t)
		c, first := s.Client(t), s.Now(t)
		w := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Daily, Keep: keep.written}}, nil)
		for range 5 {
			require.NoError(t, failure(w.Increment(background, s.Now(t), "ann", 1)))
			s.Advance(t, day)
		}
		w = newWindows(t, c, "game", []ranking.Window{{Period: ranking.Daily, Keep: keep.read}}, nil)
		sum := newBoard(t, c, nil)
		require.NoError(t, sum.Merge(background, ranking.Sum, w.Board(ranking.Daily), w.BoardBefore(ranking.Daily, now)), "today is empty")
		err := sum.Merge(background, ranking.Sum, w.BoardBefore(ranking.Daily, first.Add(day)))
		if keep.written == day {
			require.ErrorContains(t, err, "is no longer kept")
			require.EqualValues(t, 3, c.ZCard(background, "ranking:~windows:{ranking:game}").Val(), "the index does not grow")
		} else {
			require.NoError(t, err)
		}
		require.Equal(t, []ranking.Entry{entry(1, "ann", 1)}, collect(t, sum))
	}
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

// A Ring has no slots: two keys of one slot can be on different servers.
func TestMergeOnRingWithEqualSlots(t *testing.T) {
	t.Parallel()
	ring := redistest.Ring(t)
	first := "{1}" + redistest.ID()
	home, err := ring.GetShardClientForKey("ranking:" + first)
	require.NoError(t, err)
	for n := 2; ; n++ {
		second := "{" + strconv.Itoa(n) + "}" + redistest.ID()
		if rediskey.Slot(first) != rediskey.Slot(second) {
			continue
		}
		if other, _ := ring.GetShardClientForKey("ranking:" + second); other == home {
			continue
		}
		a, b := newBoardNamed(t, ring, first, nil), newBoardNamed(t, ring, second, nil)
		fill(t, a, scored{"x", 1})
		fill(t, b, scored{"x", 2})
		require.Error(t, a.Merge(background, ranking.Sum, a, b))
		require.Equal(t, []ranking.Entry{entry(1, "x", 1)}, collect(t, a))
		return
	}
}

// Merge asks for the time first. If no reply to that comes, nothing was written.
func TestMergeWithoutTheTime(t *testing.T) {
	t.Parallel()
	p := redistest.Mini(t).Proxy(t)
	today := newWindows(t, p.Client(t), "game", everyWindow, nil).Board(ranking.Daily)
	p.BlackHole(true)
	ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
	defer cancel()
	err := today.Merge(ctx, ranking.Sum, today)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotErrorIs(t, err, ranking.ErrNoReply)
}
