package ranking_test

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// The job is down for longer than Keep. It then pays every week that can still be read.
func TestPrizesVisitAllKeptWeeks(t *testing.T) {
	t.Parallel()
	const weeks = 15
	for _, tt := range []struct {
		keep, late, sinceMonday time.Duration
		want                    int
	}{
		{sinceMonday: 10 * time.Minute, want: 1},
		{sinceMonday: 7*oneDay - time.Second, want: 1},
		{late: 10 * oneDay, sinceMonday: oneDay, want: 1},
		{keep: time.Hour, sinceMonday: 59 * time.Minute, want: 1},
		{keep: 10 * oneDay, sinceMonday: 3*oneDay - time.Second, want: 2},
		{keep: 10 * oneDay, sinceMonday: 3*oneDay + time.Second, want: 1},
		{keep: 28 * oneDay, sinceMonday: 7*oneDay - time.Second, want: 4},
		{keep: 90 * oneDay, sinceMonday: 10 * time.Minute, want: 13},
	} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				weekly := ranking.Window{Period: ranking.Weekly, Keep: tt.keep, Late: tt.late}
				scores, l := newContest(t, s.Client(t), weekly), &ledger{paid: map[string][]string{}}
				time.Sleep(2 * oneDay) // until the Monday of week 1
				for week := 1; week <= weeks; week++ {
					play(t, scores, fmt.Sprint("winner ", week))
					time.Sleep(7 * oneDay)
				}
				time.Sleep(tt.sinceMonday)
				require.NoError(t, awardPrizes(background, scores, weekly, time.Now(), l.pay))

				newest, want := weeks-int((tt.late+7*oneDay-tt.sinceMonday)/(7*oneDay)), map[string][]string{}
				for week := newest; week > newest-tt.want; week-- {
					want[fmt.Sprintf("2000-W%02d", week)] = []string{fmt.Sprint("winner ", week)}
				}
				require.Equal(t, want, l.paid)
			})
		})
	}
}

// labelledBy05 returns the boards that the prize recipe of release 0.5 visited, by the labels that it gave them.
// Its arithmetic must stay as it is: users have these labels in their ledgers.
func labelledBy05(scores *ranking.Windows, weekly ranking.Window, now time.Time) map[string]*ranking.Leaderboard {
	t := now.Add(-weekly.Late - 5*time.Minute).In(cmp.Or(weekly.Location, time.UTC))
	_, offset := t.Zone()
	y, m, d := t.UTC().Add(time.Duration(offset)*time.Second - weekly.DayStart).Date()
	today := time.Date(y, m, d, 12, 0, 0, 0, t.Location())
	weekStart := *cmp.Or(weekly.WeekStart, new(time.Monday))
	thisWeek := today.AddDate(0, 0, -int(today.Weekday()+7-weekStart)%7)
	boards := map[string]*ranking.Leaderboard{}
	for ago := range 4 {
		nextWeek := thisWeek.AddDate(0, 0, -7*ago)
		year, week := nextWeek.AddDate(0, 0, -7).ISOWeek()
		boards[fmt.Sprintf("%d-W%02d", year, week)] = scores.BoardBefore(ranking.Weekly, nextWeek.Add(weekly.DayStart))
	}
	return boards
}

// A week that got another label than before would be paid twice.
func TestPrizesKeepTheLabelsOfRelease05(t *testing.T) {
	t.Parallel()
	zone := func(name string) *time.Location { return must(time.LoadLocation(name)) }
	dayStarts := []time.Duration{0, 30 * time.Minute, 150 * time.Minute, 12 * time.Hour, 23 * time.Hour, oneDay - 1}
	for _, tt := range []struct {
		name string
		loc  *time.Location
		date string
	}{
		{"New Year in week 53", nil, "2021-01-01"},
		{"New Year in week 1, far east", zone("Pacific/Kiritimati"), "2025-01-01"},
		{"New Year in week 52, far west", zone("Pacific/Pago_Pago"), "2023-01-01"},
		{"spring", zone("America/Los_Angeles"), "2024-03-10"},
		{"autumn", zone("Europe/Berlin"), "2024-10-27"},
		{"Sunday's midnight is skipped", zone("America/Santiago"), "2022-09-11"},
		// An ISO week begins on Monday, so a clock change around that midnight can move a time to another week.
		{"Monday's midnight is skipped in the east", zone("Asia/Tehran"), "2021-03-22"},
		{"Monday's midnight is skipped in the west", zone("America/Sao_Paulo"), "1997-10-06"},
		{"Sunday's last hour is skipped", ruleZone("EET-2EEST,M3.5.0/23,M10.5.0/24"), "2024-03-31"},
		{"Sunday's last hour is repeated", ruleZone("EET-2EEST,M3.5.0/23,M10.5.0/24"), "2024-10-27"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s, now := redistest.Mini(t), must(time.Parse(time.DateOnly, tt.date)).AddDate(0, 0, 18)
			s.Mini.SetTime(now)
			c := s.Client(t)
			for weekStart := time.Sunday; weekStart <= time.Saturday; weekStart++ {
				// A week's key depends only on its first date, so these boards serve every zone and DayStart.
				writer := newContest(t, c, ranking.Window{Period: ranking.Weekly, WeekStart: &weekStart, Late: 60 * oneDay})
				for ago := range 7 {
					require.NoError(t, failure(writer.Set(background, now.AddDate(0, 0, -7*ago), fmt.Sprint("winner ", ago), 1)))
				}
				for _, dayStart := range dayStarts {
					weekly := ranking.Window{Period: ranking.Weekly, Location: tt.loc, DayStart: dayStart, WeekStart: &weekStart, Keep: 28 * oneDay}
					scores, paid := newWindows(t, c, "contest", []ranking.Window{weekly}, nil), map[string][]ranking.Entry{}
					require.NoError(t, awardPrizes(background, scores, weekly, now, func(week string, winners []ranking.Entry) error {
						require.NotContains(t, paid, week, "%v at %v", weekStart, dayStart)
						paid[week] = winners
						return nil
					}))
					for week, board := range labelledBy05(scores, weekly, now) {
						require.Contains(t, paid, week, "%v at %v", weekStart, dayStart)
						require.Equal(t, collect(t, board), paid[week], "%s, %v at %v", week, weekStart, dayStart)
					}
				}
			}
		})
	}
}
