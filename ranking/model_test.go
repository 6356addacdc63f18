package ranking_test

import (
	"cmp"
	"errors"
	"fmt"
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

// model is a board as two maps that are sorted anew for each question.
type model struct {
	ranking.Options
	now     int
	scores  map[string]float64
	reached map[string]int // when a member reached its score
}

func newModel(opts *ranking.Options) *model {
	m := &model{scores: map[string]float64{}, reached: map[string]int{}}
	if opts != nil {
		m.Options = *opts
	}
	return m
}

// entries returns all members, best first, with their ranks.
func (m *model) entries() []ranking.Entry {
	var all []ranking.Entry
	for member, score := range m.scores {
		all = append(all, ranking.Entry{Member: member, Score: score})
	}
	slices.SortFunc(all, func(x, y ranking.Entry) int {
		score, name, early := cmp.Compare(x.Score, y.Score), strings.Compare(x.Member, y.Member), 0
		if m.Order == ranking.HighestFirst {
			score, name = -score, -name
		}
		if m.Ties == ranking.EarliestFirst {
			early = cmp.Compare(m.reached[x.Member], m.reached[y.Member])
		}
		return cmp.Or(score, early, name)
	})
	for i := range all {
		all[i].Rank = i + 1
		if i == 0 || m.Ties == ranking.ByName || m.Ties == ranking.EarliestFirst {
			continue
		}
		if all[i].Score == all[i-1].Score {
			all[i].Rank = all[i-1].Rank
		} else if m.Ties == ranking.Dense {
			all[i].Rank = all[i-1].Rank + 1
		}
	}
	return all
}

func (m *model) find(member string) ranking.Standing {
	all := m.entries()
	for _, e := range all {
		if e.Member == member {
			return ranking.Standing{Entry: e, Total: len(all)}
		}
	}
	return ranking.Standing{Entry: ranking.Entry{Member: member}, Total: len(all)}
}

func (m *model) store(member string, score float64) {
	m.now++
	if old, ok := m.scores[member]; !ok || old != score {
		m.scores[member], m.reached[member] = score+0, m.now
	}
}

func (m *model) cut() {
	if all := m.entries(); m.MaxSize > 0 && len(all) > m.MaxSize {
		for _, e := range all[m.MaxSize:] {
			delete(m.scores, e.Member)
		}
	}
}

// put sets a score and returns what a board returns.
func (m *model) put(member string, score float64) ranking.Update {
	before := m.find(member).Entry
	m.store(member, score)
	m.cut()
	now := m.find(member)
	if now.Rank == 0 {
		now.Score = score + 0
	}
	return ranking.Update{Standing: now, Previous: before}
}

func (m *model) putBest(member string, score float64) ranking.Update {
	if old, ok := m.scores[member]; ok && (score > old) != (m.Order == ranking.HighestFirst) {
		score = old
	}
	return m.put(member, score)
}

// modelRun returns a function that reports whether random operations should continue: for 0.3 s and
// until there are enough, which are 100 000 with REDISPATTERNS_LARGE=1. It logs their number.
func modelRun(t *testing.T) func(done int) bool {
	began, enough := time.Now(), 300
	switch {
	case redistest.Large():
		enough = 100_000
	case redistest.Race: // they take five times longer
		enough = 60
	}
	return func(done int) bool {
		if done < enough || time.Since(began) < redistest.Long()/10 {
			return true
		}
		t.Logf("%d operations", done)
		return false
	}
}

var (
	modelMembers = []string{
		"a", "b", "c", "zz", "player:1", "player:2", "日本", "~", " ", "\x00", "\x00x", "\x00ooooooooo", "\x00oooooooooa",
		"\xff", "\xffz", "\xff000000000b", strings.Repeat("d", 65), "-inf",
	}
	modelScores = []float64{
		0, 1, 2, -1, -3, 0.1, 0.1 + 0.2, 0.3, 1.5, 1 << 33, 1 << 53, math.Copysign(0, -1), 1e300, -1.7e308, 5e-324,
	}
	modelDeltas = []float64{-2, -1, 0, 1, 2, 0.1, 1e308, -1e308}
)

// Each result of a board must be that of the model.
func TestModel(t *testing.T) {
	t.Parallel()
	for _, ties := range []ranking.Ties{ranking.ByName, ranking.Competition, ranking.Dense, ranking.EarliestFirst} {
		for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
			for _, size := range []int{0, 5} {
				t.Run(fmt.Sprintf("ties %d order %d size %d", ties, order, size), func(t *testing.T) {
					t.Parallel()
					redistest.Run(t, func(t *testing.T, s *redistest.Server) {
						checkModel(t, s, &ranking.Options{Ties: ties, Order: order, MaxSize: size})
					})
				})
			}
		}
	}
}

func checkModel(t *testing.T, s *redistest.Server, opts *ranking.Options) {
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 1))
	p, name := s.Proxy(t), redistest.ID() // the proxy loses some replies
	p.MayMiss()                           // a random operation may be refused before it is sent
	direct, lossy := newBoardNamed(t, s.Client(t), name, opts), newBoardNamed(t, p.Client(t), name, opts)
	m, first := newModel(opts), map[string]ranking.Update{}
	continues := modelRun(t)
	for i := 0; continues(i); i++ {
		b, isLost := direct, random.IntN(500) == 0
		if isLost {
			p.CloseAfter(1, "evalsha")
			b = lossy
		}
		member := modelMembers[random.IntN(len(modelMembers))]
		score, delta := modelScores[random.IntN(len(modelScores))], modelDeltas[random.IntN(len(modelDeltas))]
		about := fmt.Sprintf("seed %d, operation %d: %q %v %v, lost %v", seed, i, member, score, delta, isLost)
		sum := m.scores[member] + delta
		switch random.IntN(8) {
		case 0, 1:
			u, err := b.Set(background, member, score)
			require.NoError(t, err, about)
			checkUpdate(t, m.put(member, score), u, isLost, about)
		case 2, 3:
			u, err := b.SetBest(background, member, score)
			require.NoError(t, err, about)
			checkUpdate(t, m.putBest(member, score), u, isLost, about)
		case 4:
			u, err := b.Increment(background, member, delta)
			if isLost && errors.Is(err, ranking.ErrNoReply) {
				if got, err := direct.Get(background, member); err == nil && got != m.find(member) {
					m.put(member, sum)
				}
			} else if math.IsInf(sum, 0) {
				require.ErrorIs(t, err, ranking.ErrInvalidScore, about)
			} else {
				require.NoError(t, err, about)
				checkUpdate(t, m.put(member, sum), u, false, about)
			}
		case 5:
			operation := fmt.Sprint(random.IntN(5))
			u, err := b.IncrementOnce(background, member, delta, operation)
			if want, ok := first[member+operation]; ok {
				require.NoError(t, err, about)
				require.Equal(t, want, u, about)
			} else if math.IsInf(sum, 0) {
				require.ErrorIs(t, err, ranking.ErrInvalidScore, about)
			} else {
				require.NoError(t, err, about)
				checkUpdate(t, m.put(member, sum), u, false, about)
				first[member+operation] = u
			}
		case 6:
			require.NoError(t, b.Remove(background, member, "nobody"), about)
			delete(m.scores, member)
		case 7:
			other := modelMembers[random.IntN(len(modelMembers))]
			many := map[string]float64{member: score, other: delta}
			require.NoError(t, b.SetMany(background, many), about)
			for _, member := range slices.Sorted(maps.Keys(many)) {
				m.store(member, many[member])
			}
			m.cut()
		}
		checkReads(t, direct, m, random, about)
	}
}

func checkUpdate(t *testing.T, want, got ranking.Update, isLost bool, about string) {
	t.Helper()
	if isLost { // the repetition finds the new score
		want.Previous, got.Previous = ranking.Entry{}, ranking.Entry{}
	}
	require.Equal(t, want, got, about)
}

// checkReads compares a random read with the model.
func checkReads(t *testing.T, b *ranking.Leaderboard, m *model, random *rand.Rand, about string) {
	t.Helper()
	all, member := m.entries(), modelMembers[random.IntN(len(modelMembers))]
	same := func(what string, want, got []ranking.Entry, err error) {
		t.Helper()
		require.NoError(t, err, "%s, %s", what, about)
		require.True(t, slices.Equal(want, got), "%s: %v instead of %v, %s", what, got, want, about)
	}
	at := slices.IndexFunc(all, func(e ranking.Entry) bool { return e.Member == member })
	switch random.IntN(8) {
	case 0:
		got, err := b.Get(background, member)
		if want := m.find(member); want.Rank > 0 {
			require.NoError(t, err, about)
			require.Equal(t, want, got, about)
			return
		}
		require.ErrorIs(t, err, ranking.ErrNotFound, about)
	case 1:
		n := 1 + random.IntN(12)
		got, err := b.Top(background, n)
		same("top", all[:min(n, len(all))], got, err)
	case 2:
		first, more := 1+random.IntN(len(all)+2), random.IntN(9)
		got, err := b.Range(background, first, first+more)
		same("range", all[min(first-1, len(all)):min(first+more, len(all))], got, err)
	case 3:
		above, below := random.IntN(5), random.IntN(5)
		got, err := b.Around(background, member, above, below)
		if at < 0 {
			require.ErrorIs(t, err, ranking.ErrNotFound, about)
			return
		}
		same("around", all[max(0, at-above):min(len(all), at+below+1)], got, err)
	case 4:
		bounds := []float64{math.Inf(-1), -1, 0, 0.3, 1, 2, 1e300, math.Inf(1)}
		lo, hi, n := bounds[random.IntN(8)], bounds[random.IntN(8)], 1+random.IntN(9)
		inside := slices.DeleteFunc(slices.Clone(all), func(e ranking.Entry) bool { return e.Score < lo || e.Score > hi })
		got, err := b.Between(background, lo, hi, n)
		same(fmt.Sprint("between ", lo, hi, n), inside[:min(n, len(inside))], got, err)
	case 5:
		n, err := b.Count(background)
		require.NoError(t, err, about)
		require.Equal(t, len(all), n, about)
	case 6:
		friends := []string{member, "nobody", "a", "b", "a"}
		got, err := b.GetMany(background, friends...)
		same("get many", slices.DeleteFunc(slices.Clone(all), func(e ranking.Entry) bool {
			return !slices.Contains(friends, e.Member)
		}), got, err)
	case 7:
		same("all", all, collect(t, b), nil)
	}
}

// The boards of Windows against a model of each, with late and early events and with repeated
// operations.
func TestWindowsModel(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		opts.MaxSize = min(opts.MaxSize, 3)
		m := &windowsModel{
			Options: opts, boards: map[string]*model{}, isMini: s.Mini != nil,
			windows: []ranking.Window{
				{Period: ranking.Hourly, Keep: 5 * time.Hour},
				{Period: ranking.Daily, Late: 3 * time.Hour, Keep: 48 * time.Hour}, {Period: ranking.AllTime},
			},
		}
		w, seed := newWindows(t, s.Client(t), redistest.ID(), m.windows, &opts), uint64(time.Now().UnixNano())
		random, continues := rand.New(rand.NewPCG(seed, 1)), modelRun(t)
		for i := 0; continues(i); i++ {
			if s.Mini != nil {
				s.Advance(t, time.Duration(random.IntN(600))*time.Second)
			}
			clock := s.Now(t).UTC()
			at := clock.Add(-time.Duration(random.IntN(7200)) * time.Second)
			if random.IntN(3) == 0 {
				at = clock.Add(time.Duration(random.IntN(3*86400)-2*86400) * time.Second)
			}
			if random.IntN(20) == 0 {
				at = clock.AddDate(random.IntN(200)-100, 0, 0)
			}
			open, isSure := m.open(at, clock)
			if !isSure {
				continue
			}
			member, score := modelMembers[random.IntN(5)], float64(random.IntN(5))
			about := fmt.Sprintf("seed %d, operation %d: %q %v at %v, now %v", seed, i, member, score, at, clock)
			want := map[ranking.Period]ranking.Update{}
			if random.IntN(2) == 0 {
				for p, m := range open {
					want[p] = m.putBest(member, score)
				}
				got, err := w.SetBest(background, at, member, score)
				require.NoError(t, err, about)
				require.Equal(t, want, got, about)
				continue
			}
			for p, m := range open {
				want[p] = m.put(member, m.scores[member]+score)
			}
			for range 2 {
				got, err := w.IncrementOnce(background, at, member, score, fmt.Sprint(i))
				require.NoError(t, err, about)
				require.Equal(t, want, got, about)
			}
		}
		require.Equal(t, m.board(ranking.AllTime, time.Time{}).entries(), collect(t, w.Board(ranking.AllTime)))
		if s.Mini != nil {
			today := s.Now(t).UTC().Truncate(24 * time.Hour)
			require.Equal(t, m.board(ranking.Daily, today).entries(), collect(t, w.Board(ranking.Daily)))
			yesterday := m.board(ranking.Daily, today.Add(-24*time.Hour))
			require.Equal(t, yesterday.entries(), collect(t, w.BoardBefore(ranking.Daily, today)))
		}
	})
}

// A windowsModel has a model of each window that was written.
type windowsModel struct {
	ranking.Options
	windows []ranking.Window
	isMini  bool
	boards  map[string]*model
}

func (m *windowsModel) board(p ranking.Period, begin time.Time) *model {
	key := fmt.Sprint(p, begin)
	if m.boards[key] == nil {
		m.boards[key] = newModel(&m.Options)
	}
	return m.boards[key]
}

// open returns the boards that accept an event. It reports false if that may change at this moment.
func (m *windowsModel) open(at, clock time.Time) (map[ranking.Period]*model, bool) {
	open := map[ranking.Period]*model{}
	for _, window := range m.windows {
		if window.Period == ranking.AllTime {
			open[ranking.AllTime] = m.board(ranking.AllTime, time.Time{})
			continue
		}
		length := map[ranking.Period]time.Duration{ranking.Hourly: time.Hour, ranking.Daily: 24 * time.Hour}[window.Period]
		begin := at.Truncate(length)
		opens, closes := begin.Add(-length), begin.Add(length+cmp.Or(window.Late, time.Minute))
		for _, change := range []time.Time{opens, closes} {
			if !m.isMini && change.After(clock.Add(-time.Minute)) && change.Before(clock.Add(time.Minute)) {
				return nil, false
			}
		}
		if !clock.Before(opens) && clock.Before(closes) {
			open[window.Period] = m.board(window.Period, begin)
		}
	}
	return open, true
}
