package ranking_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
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

var utcWeeks = ranking.Window{Period: ranking.Weekly, Keep: 28 * oneDay}

func newContest(t *testing.T, rdb redispatterns.Client, weekly ranking.Window) *ranking.Windows {
	return newWindows(t, rdb, "contest", []ranking.Window{weekly}, &ranking.Options{Ties: ranking.Competition})
}

// play gives the first player the most points, now.
func play(t *testing.T, scores *ranking.Windows, players ...string) {
	for i, player := range players {
		require.NoError(t, failure(scores.Increment(background, time.Now(), player, float64(100-i))))
	}
}

func countdown(ctx context.Context, scores *ranking.Windows) (string, error) {
	_, end, err := scores.Bounds(ctx, ranking.Weekly, time.Now())
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("resets in %.0f h", math.Ceil(time.Until(end).Hours())), nil
}

func TestCountdown(t *testing.T) {
	t.Parallel()
	tokyo := must(time.LoadLocation("Asia/Tokyo"))
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		scores := newContest(t, s.Client(t), ranking.Window{Period: ranking.Weekly, Location: tokyo, DayStart: 5 * time.Hour})
		time.Sleep(3 * time.Hour) // until noon in Tokyo
		require.Equal(t, "resets in 41 h", must(countdown(background, scores)))
		play(t, scores, "ann")
		time.Sleep(41*time.Hour - time.Second)
		require.Equal(t, "resets in 1 h", must(countdown(background, scores)))
		require.Len(t, collect(t, scores.Board(ranking.Weekly)), 1)
		time.Sleep(time.Second)
		require.Equal(t, "resets in 168 h", must(countdown(background, scores)))
		require.Empty(t, collect(t, scores.Board(ranking.Weekly)))
	})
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
		scores, l := newContest(t, s.Client(t), utcWeeks), &ledger{paid: map[string][]string{}}
		time.Sleep(oneDay)
		play(t, scores, "ann", "bob", "cy", "dan")
		require.NoError(t, awardPrizes(background, scores, utcWeeks, time.Now(), l.pay))
		require.Empty(t, l.paid, "the week has not ended")
		time.Sleep(5 * oneDay)
		play(t, scores, "dan", "cy")
		time.Sleep(5 * oneDay)
		play(t, scores, "eve")

		var servers sync.WaitGroup
		for range 4 {
			servers.Go(func() { assert.NoError(t, awardPrizes(background, scores, utcWeeks, time.Now(), l.pay)) })
		}
		servers.Wait()
		want := map[string][]string{"1999-W52": {"ann", "bob", "cy"}, "2000-W01": {"dan", "cy"}}
		require.Equal(t, want, l.paid)

		require.NoError(t, scores.Remove(background, "ann"))
		require.NoError(t, awardPrizes(background, scores, utcWeeks, time.Now(), l.pay))
		require.Equal(t, want, l.paid, "the fourth does not move up after the week is paid")

		time.Sleep(30 * oneDay)
		require.NoError(t, awardPrizes(background, scores, utcWeeks, time.Now(), l.pay))
		want["2000-W02"] = []string{"eve"}
		require.Equal(t, want, l.paid)
	})
}

func TestPrizesWaitForLateScoresAndSurviveFailures(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		network, l := s.Network(t), &ledger{paid: map[string][]string{}}
		scores, saturday := newContest(t, network.Client(t, redistest.ObeyContext), utcWeeks), time.Now()
		play(t, scores, "ann")
		time.Sleep(2*oneDay + 30*time.Second)
		require.NoError(t, awardPrizes(background, scores, utcWeeks, time.Now(), l.pay))
		require.NoError(t, failure(scores.Increment(background, saturday, "late", 500)))
		play(t, scores, "bob")
		require.Empty(t, l.paid)

		time.Sleep(8 * oneDay)
		broken := errors.New("no database")
		require.ErrorIs(t, awardPrizes(background, scores, utcWeeks, time.Now(), func(string, []ranking.Entry) error { return broken }), broken)
		require.Error(t, awardPrizes(background, scores, utcWeeks, time.Now(), func(week string, winners []ranking.Entry) error {
			network.Begin(redistest.Loading) // between two weeks
			return l.pay(week, winners)
		}))
		network.End()
		require.NoError(t, awardPrizes(background, scores, utcWeeks, time.Now(), l.pay))
		require.Equal(t, map[string][]string{"1999-W52": {"late", "ann"}, "2000-W01": {"bob"}}, l.paid)
	})
}

// seasons has the Mondays of weeks in which the year turns, or the clocks in Los Angeles change.
var seasons = []string{"2026-12-28", "2026-03-02", "2026-10-26"}

// eachZone runs a test in virtual time for windows outside UTC, in each season. dayStart(n) is the
// beginning of the nth day after the Monday of that season.
func eachZone(t *testing.T, test func(t *testing.T, s *redistest.Server, w ranking.Window, dayStart func(n int) time.Time)) {
	for _, zone := range []string{"Asia/Tokyo", "America/Los_Angeles"} {
		for _, hour := range []int{0, 5, 23} {
			for _, season := range seasons {
				t.Run(fmt.Sprint(zone, " ", hour, "h ", season), func(t *testing.T) {
					t.Parallel()
					loc, monday := must(time.LoadLocation(zone)), must(time.Parse(time.DateOnly, season))
					redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
						time.Sleep(time.Until(monday.AddDate(0, 0, -14))) // before there is a client, whose timers would fire for years
						test(t, s, ranking.Window{Location: loc, DayStart: time.Duration(hour) * time.Hour}, func(n int) time.Time {
							return time.Date(monday.Year(), monday.Month(), monday.Day()+n, hour, 0, 0, 0, loc)
						})
					})
				})
			}
		}
	}
}

// Each week is paid once, under its own name, by the first run after its ranks are final.
func TestPrizesOutsideUTC(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	for weekStart, shift := range map[time.Weekday]int{time.Monday: 0, time.Sunday: -1} {
		t.Run(weekStart.String(), func(t *testing.T) {
			eachZone(t, func(t *testing.T, s *redistest.Server, weekly ranking.Window, dayStart func(int) time.Time) {
				weekly.Period, weekly.Keep, weekly.WeekStart = ranking.Weekly, 28*oneDay, &weekStart
				scores, l := newContest(t, s.Client(t), weekly), &ledger{paid: map[string][]string{}}
				want := map[string][]string{}
				runAt := func(at time.Time) {
					time.Sleep(time.Until(at))
					require.NoError(t, awardPrizes(background, scores, weekly, time.Now(), l.pay))
					require.Equal(t, want, l.paid, "at %v", at)
				}
				for n := -1; n <= 2; n++ {
					begin, end := dayStart(7*n+shift), dayStart(7*n+7+shift)
					time.Sleep(time.Until(begin.Add(2 * oneDay)))
					play(t, scores, fmt.Sprint("winner ", n))
					isUp := n <= 0 // the last two weeks end while the job is down, for more than ten days
					if isUp {
						runAt(end.Add(-30 * time.Minute))
						runAt(end.Add(30 * time.Second))
					}
					year, week := begin.ISOWeek()
					want[fmt.Sprintf("%d-W%02d", year, week)] = []string{fmt.Sprint("winner ", n)}
					if isUp {
						runAt(end.Add(10 * time.Minute))
						runAt(end.Add(20 * time.Hour))
					}
				}
				runAt(dayStart(21 + shift).Add(10 * time.Minute))
				require.Len(t, l.paid, 4)
			})
		})
	}
}

type result struct {
	Player, Clan string
	Points       float64
}

func recordMatch(ctx context.Context, global, clans *ranking.Leaderboard, match string, results []result) error {
	for _, r := range results {
		if _, err := global.IncrementOnce(ctx, r.Player, r.Points, match); err != nil {
			return err
		}
		if _, err := clans.IncrementOnce(ctx, r.Clan, r.Points, match+"/"+r.Player); err != nil {
			return err
		}
	}
	return nil
}

// The first delivery ends after any of its round trips, and two more follow.
func TestMatchFeedsGlobalAndClanBoardOnce(t *testing.T) {
	t.Parallel()
	results := []result{{"ann", "red", 10}, {"bob", "red", 5}, {"cy", "blue", 7}}
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		for lastTrip := 1; lastTrip <= 2*len(results); lastTrip++ {
			ctx, crash := context.WithCancel(background)
			c := interrupted(t, s, func(trip int) {
				if trip == lastTrip {
					crash()
				}
			})
			global, clans := newBoard(t, c, nil), newBoard(t, c, nil)
			if err := recordMatch(ctx, global, clans, "match:1", results); lastTrip < 2*len(results) {
				require.ErrorIs(t, err, context.Canceled)
			}
			crash()
			for range 2 {
				require.NoError(t, recordMatch(background, global, clans, "match:1", results))
			}
			require.Equal(t, []ranking.Entry{entry(1, "ann", 10), entry(2, "cy", 7), entry(3, "bob", 5)}, collect(t, global))
			require.Equal(t, []ranking.Entry{entry(1, "red", 15), entry(2, "blue", 7)}, collect(t, clans))
		}
	})
}

func mergeLastSeven(ctx context.Context, scores *ranking.Windows, lastSeven *ranking.Leaderboard) error {
	var days []*ranking.Leaderboard
	for at := time.Now(); len(days) < 7; {
		begin, end, err := scores.Bounds(ctx, ranking.Daily, at)
		if err != nil {
			return err
		}
		days = append(days, scores.BoardBefore(ranking.Daily, end))
		at = begin.Add(-time.Nanosecond)
	}
	return lastSeven.Merge(ctx, ranking.Sum, days...)
}

// A day of 23 or 25 hours is neither skipped nor counted twice.
func TestLastSevenDaysOutsideUTC(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	eachZone(t, func(t *testing.T, s *redistest.Server, daily ranking.Window, dayStart func(int) time.Time) {
		daily.Period, daily.Keep = ranking.Daily, 7*oneDay
		c := s.Client(t)
		scores, lastSeven := newWindows(t, c, "{arcade}", []ranking.Window{daily}, nil), newBoardNamed(t, c, "{arcade}:last7", nil)
		var want int // has a bit for each day
		for day := range 9 {
			time.Sleep(time.Until(dayStart(day)))
			require.NoError(t, failure(scores.Increment(background, time.Now(), "ann", float64(int(1)<<day))))
			want |= 1 << day
			if day < 7 {
				continue
			}
			want &^= 1 << (day - 7)
			for _, at := range []time.Time{dayStart(day).Add(30 * time.Minute), dayStart(day + 1).Add(-30 * time.Minute)} {
				time.Sleep(time.Until(at))
				require.NoError(t, mergeLastSeven(background, scores, lastSeven))
				require.Equal(t, []ranking.Entry{entry(1, "ann", float64(want))}, collect(t, lastSeven), "at %v", at)
			}
		}
	})
}

func TestLastSevenDays(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		network := s.Network(t)
		c := network.Client(t, redistest.ObeyContext)
		daily := ranking.Window{Period: ranking.Daily, Keep: 7 * oneDay}
		scores := newWindows(t, c, "{arcade}", []ranking.Window{daily}, nil)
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
