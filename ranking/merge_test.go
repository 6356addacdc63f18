package ranking_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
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

// atomicMerge and atomicDenseMerge are the most members in all sources that Merge handles in one script.
const atomicMerge, atomicDenseMerge = 20_000, 8000

func TestMergeIsOneScriptUpToItsLimit(t *testing.T) {
	t.Parallel()
	c := redistest.Real(t).Client(t)
	thousand, one, sent := newBoard(t, c, nil), newBoard(t, c, nil), redistest.Count(c)
	require.NoError(t, thousand.SetMany(background, numbered(1000, third)))
	fill(t, one, scored{"ann", 1})
	for ties, limit := range map[ranking.Ties]int{ranking.ByName: atomicMerge, ranking.Dense: atomicDenseMerge} {
		target, sources := newBoard(t, c, &ranking.Options{Ties: ties}), times(limit/1000, thousand)
		sent.Reset()
		require.NoError(t, target.Merge(background, ranking.Sum, sources...))
		require.LessOrEqual(t, sent.Trips(), 2, "one script, which may have to be loaded")
		require.NoError(t, target.Merge(background, ranking.Sum, append(sources, one)...))
		require.Greater(t, sent.Trips(), len(sources))
	}
}

// times returns n times the same source. A few members then make a merge large.
func times(n int, b *ranking.Leaderboard) []*ranking.Leaderboard {
	return slices.Repeat([]*ranking.Leaderboard{b}, n)
}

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
			for range 10 { // so that the sources have more than atomicMerge members in all
				keys, sources = append(keys, "ranking:"+name), append(sources, b)
			}
		}
		sent := redistest.Count(c)
		for how, aggregate := range map[ranking.Aggregate]string{ranking.Sum: "SUM", ranking.Min: "MIN", ranking.Max: "MAX"} {
			name, opts := redistest.ID(), ranking.Options{MaxSize: 200 * int(how)}
			if s.IsReal() {
				opts.Ties = ranking.Dense
			} else if how != ranking.Sum { // miniredis takes a second for each
				continue
			}
			m, b := newModel(&opts), newBoardNamed(t, c, name, &opts)
			for _, z := range must(c.ZUnionWithScores(background, redis.ZStore{Keys: keys, Aggregate: aggregate}).Result()) {
				m.store(z.Member.(string), z.Score)
			}
			m.cut()
			sent.Reset()
			require.NoError(t, b.Merge(background, how, sources...))
			require.Greater(t, sent.Trips(), 30, "at least one chunk of each source")
			require.Equal(t, m.entries(), collect(t, b), aggregate)
			for _, key := range keysOf(t, c, name) {
				require.EqualValues(t, -1, c.PTTL(background, key).Val(), key)
			}
		}
		fill(t, sources[30], scored{"huge", math.MaxFloat64})
		require.ErrorIs(t, sources[0].Merge(background, ranking.Sum, sources[10:]...), ranking.ErrInvalidScore)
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
		require.NoError(t, newBoardNamed(t, c, target, nil).Merge(background, ranking.Sum, times(7, source)...))
		return collect(t, newBoardNamed(t, s.Client(t), target, nil))
	}
	shuffle(0)
	all := merged(func(trip int) {
		if trip < 6 { // while the source is scanned for the first time
			shuffle(trip)
		}
	})
	require.Len(t, all, 3000)
	require.InDelta(t, 7*2.5, all[0].Score, 7*0.5)
	require.InDelta(t, 7*2.5, all[2999].Score, 7*0.5)

	require.Equal(t, []ranking.Entry{entry(1, "new", 7)}, merged(func(trip int) {
		if trip == 2 {
			require.NoError(t, direct.Replace(background, entriesOf(scored{"new", 1})))
		}
	}))
}

// A member that is removed during a merge in chunks does not come back with the swap, at whatever step.
func TestRemoveDuringLargeMerge(t *testing.T) {
	t.Parallel()
	s, dense := redistest.Real(t), &ranking.Options{Ties: ranking.Dense}
	c, tag := s.Client(t), redistest.ID()
	windows := []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}
	source, target := newBoardNamed(t, c, tag+"source", nil), newWindows(t, c, tag+"target", windows, dense)
	const members = 2100
	scores := players(members, func(i int) float64 { return float64(i) })
	require.NoError(t, source.Replace(background, entriesOf(scores...)))

	m, trips := modelOf(*dense, scores...), 0
	merging := interrupted(t, s, func(trip int) {
		trips = trip
		var cheaters []string
		for i := trip; i < members; i += 50 {
			cheaters = append(cheaters, scores[i].member)
			delete(m.scores, scores[i].member)
		}
		require.NoError(t, source.Remove(background, cheaters...))
		require.NoError(t, target.Remove(background, cheaters...))
	})
	all := newWindows(t, merging, tag+"target", windows, dense).Board(ranking.AllTime)
	require.NoError(t, all.Merge(background, ranking.Max, times(4, newBoardNamed(t, merging, tag+"source", nil))...))
	require.Greater(t, trips, 8)
	require.Equal(t, m.entries(), collect(t, target.Board(ranking.AllTime)))
	require.NotContains(t, fmt.Sprint(keysOf(t, c, tag)), "removals")
}

// Each merge gets its own notes, however many, and the one that ends first leaves the log to the other.
func TestRemoveDuringTwoLargeMerges(t *testing.T) {
	t.Parallel()
	s, name, dense := redistest.Real(t), redistest.ID(), &ranking.Options{Ties: ranking.Dense}
	c, scores := s.Client(t), players(2100, third)
	require.NoError(t, newBoardNamed(t, c, name+"source", nil).Replace(background, entriesOf(scores...)))
	merge := func(afterFirstChunk func()) {
		merging := interrupted(t, s, func(trip int) {
			if trip == 2 {
				afterFirstChunk()
			}
		})
		sources := times(4, newBoardNamed(t, merging, name+"source", nil))
		require.NoError(t, newBoardNamed(t, merging, name, dense).Merge(background, ranking.Max, sources...))
		require.Equal(t, modelOf(*dense, scores[1500:]...).entries(), collect(t, newBoardNamed(t, c, name, dense)))
	}
	merge(func() {
		merge(func() {
			cheaters := slices.Collect(maps.Keys(numbered(1500, third)))
			require.NoError(t, newBoardNamed(t, c, name, nil).Remove(background, cheaters...))
			require.Positive(t, c.PTTL(background, "ranking:~removals:{ranking:"+name+"}").Val())
		})
	})
	require.NotContains(t, fmt.Sprint(keysOf(t, c, name)), "removals")
}

// Another process takes over behind the same address, with all data but with another order of its hash
// tables. That may happen before any use of a cursor, including the last of each source.
func TestLargeMergeAcrossTakeovers(t *testing.T) {
	t.Parallel()
	active, activeProcess := redistest.Own(t)
	standby, standbyProcess := redistest.Own(t)
	admin, other, proxy := active.Client(t), standby.Client(t), active.Proxy(t)
	takeOver := func() {
		for _, key := range must(admin.Keys(background, "*").Result()) {
			ttl := max(0, admin.PTTL(background, key).Val())
			require.NoError(t, other.Restore(background, key, ttl, must(admin.Dump(background, key).Result())).Err())
		}
		require.NoError(t, admin.FlushAll(background).Err())
		admin, other, activeProcess, standbyProcess = other, admin, standbyProcess, activeProcess
		proxy.To(activeProcess.Addr)
	}
	const each = 2100
	for _, source := range []string{"east", "west"} {
		scores := map[string]float64{}
		for i := range each {
			scores[fmt.Sprintf("%s %d:\x00", source, i)] = 1 // with the separators of a bookmark
		}
		require.NoError(t, newBoardNamed(t, admin, source, nil).SetMany(background, scores))
	}
	require.NoError(t, newBoardNamed(t, admin, "north", nil).SetMany(background, numbered(atomicDenseMerge-2*each+1, third)))
	merge := func(isTakeover func(trip int) bool) (trips int, _ error) {
		c := proxy.Client(t)
		c.AddHook(afterTrip(func(cmd redis.Cmder) {
			if cmd.Err() != nil {
				return // its connection led to the former server
			}
			if trips++; isTakeover(trips) {
				takeOver()
			}
		}))
		require.NoError(t, admin.Del(background, "ranking:all").Err())
		err := newBoardNamed(t, c, "all", &ranking.Options{Ties: ranking.Dense}).Merge(background, ranking.Sum,
			newBoardNamed(t, c, "east", nil), newBoardNamed(t, c, "west", nil), newBoardNamed(t, c, "north", nil))
		return trips, err
	}
	undisturbed := must(merge(func(int) bool { return false }))
	require.Greater(t, undisturbed, 9)
	for at := 2; at < undisturbed-1; at++ {
		must(merge(func(trip int) bool { return trip == at }))
		require.EqualValues(t, atomicDenseMerge+1, admin.ZCard(background, "ranking:all").Val(), "takeover after trip %d", at)
	}

	_, err := merge(func(trip int) bool { return trip > 1 })
	require.ErrorContains(t, err, "lost its place 10 times")
	require.Zero(t, admin.Exists(background, "ranking:all").Val())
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
		require.NoError(t, target.Merge(background, ranking.Max, times(4, source)...))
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
