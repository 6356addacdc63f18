package ranking_test

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// This file tests the recipes of docs/leaderboards.md. Virtual time begins on Saturday, 2000-01-01.

const oneDay = 24 * time.Hour

func newContest(t *testing.T, rdb redispatterns.Client) *ranking.Windows {
	scores, err := ranking.NewWindows(rdb, "contest", []ranking.Window{
		{Period: ranking.Weekly, Keep: 28 * 24 * time.Hour},
	}, &ranking.Options{Ties: ranking.Competition})
	require.NoError(t, err)
	return scores
}

// play gives the first player the most points, now.
func play(t *testing.T, scores *ranking.Windows, players ...string) {
	for i, player := range players {
		require.NoError(t, failure(scores.Increment(background, time.Now(), player, float64(100-i))))
	}
}

// A ledger is a table with a unique column for the week.
type ledger struct {
	mu   sync.Mutex
	paid map[string][]string
}

func (l *ledger) pay(week string, winners []ranking.Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paid[week] == nil {
		for _, e := range winners {
			l.paid[week] = append(l.paid[week], e.Member)
		}
	}
	return nil
}

// The job last ran on a Sunday. Ten days later, two weeks have ended.
func TestPrizesAfterTenDaysOfDowntime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		scores, l := newContest(t, s.Client(t)), &ledger{paid: map[string][]string{}}
		time.Sleep(oneDay)
		play(t, scores, "ann", "bob", "cy", "dan")
		require.NoError(t, awardPrizes(background, scores, time.Now(), l.pay))
		require.Empty(t, l.paid, "the week has not ended")
		time.Sleep(5 * oneDay)
		play(t, scores, "dan", "cy")
		time.Sleep(5 * oneDay)
		play(t, scores, "eve")

		var servers sync.WaitGroup
		for range 4 {
			servers.Go(func() { assert.NoError(t, awardPrizes(background, scores, time.Now(), l.pay)) })
		}
		servers.Wait()
		want := map[string][]string{"1999-W52": {"ann", "bob", "cy"}, "2000-W01": {"dan", "cy"}}
		require.Equal(t, want, l.paid)

		require.NoError(t, scores.Remove(background, "ann"))
		require.NoError(t, awardPrizes(background, scores, time.Now(), l.pay))
		require.Equal(t, want, l.paid, "the fourth does not move up after the week is paid")

		time.Sleep(30 * oneDay)
		require.NoError(t, awardPrizes(background, scores, time.Now(), l.pay))
		want["2000-W02"] = []string{"eve"}
		require.Equal(t, want, l.paid)
	})
}

func TestPrizesWaitForLateScoresAndSurviveFailures(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		network, l := s.Network(t), &ledger{paid: map[string][]string{}}
		scores, saturday := newContest(t, network.Client(t, redistest.ObeyContext)), time.Now()
		play(t, scores, "ann")
		time.Sleep(2*oneDay + 30*time.Second)
		require.NoError(t, awardPrizes(background, scores, time.Now(), l.pay))
		require.NoError(t, failure(scores.Increment(background, saturday, "late", 500)))
		play(t, scores, "bob")
		require.Empty(t, l.paid)

		time.Sleep(8 * oneDay)
		broken := errors.New("no database")
		require.ErrorIs(t, awardPrizes(background, scores, time.Now(), func(string, []ranking.Entry) error { return broken }), broken)
		require.Error(t, awardPrizes(background, scores, time.Now(), func(week string, winners []ranking.Entry) error {
			network.Begin(redistest.Loading) // between two weeks
			return l.pay(week, winners)
		}))
		network.End()
		require.NoError(t, awardPrizes(background, scores, time.Now(), l.pay))
		require.Equal(t, map[string][]string{"1999-W52": {"late", "ann"}, "2000-W01": {"bob"}}, l.paid)
	})
}

func mergeLastSeven(ctx context.Context, scores *ranking.Windows, lastSeven *ranking.Leaderboard) error {
	var days []*ranking.Leaderboard
	tomorrow := time.Now().UTC().AddDate(0, 0, 1) // BoardBefore returns the previous day, so this includes today
	for ago := range 7 {
		days = append(days, scores.BoardBefore(ranking.Daily, tomorrow.AddDate(0, 0, -ago)))
	}
	return lastSeven.Merge(ctx, ranking.Sum, days...)
}

func TestLastSevenDays(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		network := s.Network(t)
		c := network.Client(t, redistest.ObeyContext)
		scores := newWindows(t, c, "{arcade}", []ranking.Window{{Period: ranking.Daily, Keep: 7 * oneDay}}, nil)
		lastSeven := newBoardNamed(t, c, "{arcade}:last7", nil)
		merge := func(want ...ranking.Entry) {
			t.Helper()
			var servers sync.WaitGroup
			for range 2 {
				servers.Go(func() { assert.NoError(t, mergeLastSeven(background, scores, lastSeven)) })
			}
			servers.Wait()
			require.Equal(t, want, collect(t, lastSeven))
		}
		for days := 1; days <= 9; days++ {
			time.Sleep(oneDay)
			play(t, scores, "ann")
			merge(entry(1, "ann", float64(100*min(days, 7))))
		}
		time.Sleep(4 * oneDay)
		network.Begin(redistest.ReadOnly)
		require.Error(t, mergeLastSeven(background, scores, lastSeven))
		require.Equal(t, []ranking.Entry{entry(1, "ann", 700)}, collect(t, lastSeven))
		network.End()
		merge(entry(1, "ann", 300))
		time.Sleep(10 * oneDay)
		merge()
	})
}

func copyBoard(ctx context.Context, src, dst *ranking.Leaderboard) error {
	if n, err := src.Count(ctx); err != nil || n == 0 { // a misspelled or lost source would empty dst
		return cmp.Or(err, errors.New("the source is empty"))
	}
	return dst.Replace(ctx, src.All(ctx))
}

func TestCopyBoard(t *testing.T) {
	t.Parallel()
	s, name, scores := redistest.Real(t), redistest.ID(), players(1100, third)
	src, dst := newBoardNamed(t, s.Client(t), name, nil), newBoard(t, s.Client(t), &ranking.Options{Ties: ranking.Dense})
	require.NoError(t, src.Replace(background, entriesOf(scores...)))
	fill(t, dst, scored{"old", 1})

	ctx, hangUp := context.WithCancel(background)
	defer hangUp()
	require.ErrorIs(t, copyBoard(ctx, newBoardNamed(t, interrupted(t, s, func(trip int) {
		if trip == 3 {
			hangUp()
		}
	}), name, nil), dst), context.Canceled)
	require.Equal(t, []ranking.Entry{entry(1, "old", 1)}, collect(t, dst))

	var servers sync.WaitGroup
	for range 2 {
		servers.Go(func() { assert.NoError(t, copyBoard(background, src, dst)) })
	}
	servers.Wait()
	require.NoError(t, src.Clear(background))
	require.EqualError(t, copyBoard(background, src, dst), "the source is empty")
	require.Equal(t, modelOf(ranking.Options{Ties: ranking.Dense}, scores...).entries(), collect(t, dst))
}

// The guide warns of both: a removal during Replace is undone, and an event cannot be applied again.
func TestReplaceWinsOverConcurrentCalls(t *testing.T) {
	t.Parallel()
	b := newBoard(t, redistest.Mini(t).Client(t), nil)
	require.NoError(t, b.Replace(background, func(yield func(ranking.Entry, error) bool) {
		entriesOf(scored{"ann", 5}, scored{"mallory", 9})(yield)
		require.NoError(t, b.Remove(background, "mallory"))
		require.NoError(t, failure(b.IncrementOnce(background, "ann", 1, "match")))
	}))
	require.NoError(t, failure(b.IncrementOnce(background, "ann", 1, "match")))
	require.Equal(t, []ranking.Entry{entry(1, "mallory", 9), entry(2, "ann", 5)}, collect(t, b))
}
