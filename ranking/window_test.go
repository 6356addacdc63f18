package ranking_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// ruleZone returns a zone that is given only by a POSIX rule, as each zone is after its last listed change.
func ruleZone(rule string) *time.Location {
	block := "TZif2" + strings.Repeat("\x00", 31) + "\x00\x00\x00\x01\x00\x00\x00\x04" + "\x00\x00\x00\x00\x00\x00UTC\x00"
	return must(time.LoadLocationFromTZData(rule, []byte(block+block+"\n"+rule+"\n")))
}

func TestWindowsAtTheEndOfALeapYear(t *testing.T) {
	t.Parallel()
	s, berlin := redistest.Mini(t), ruleZone("CET-1CEST,M3.5.0,M10.5.0/3")
	c, windows := s.Client(t), slices.Clone(everyWindow)
	for i := range windows {
		windows[i].Location = berlin
	}
	for at, labels := range map[string][]string{
		"2028-02-29 12:00:00": {"2028-02-29T12:00", "2028-02-29", "2028-W09", "2028-02"},
		"2028-12-31 22:59:59": {"2028-12-31T22:00", "2028-12-31", "2028-W52", "2028-12"},
		"2028-12-31 23:00:00": {"2028-12-31T23:00", "2029-01-01", "2029-W01", "2029-01"},
	} {
		s.Mini.SetTime(must(time.Parse(time.DateTime, at)))
		w := newWindows(t, c, "game", windows, nil)
		require.Len(t, must(w.Increment(background, s.Now(t), "ann", 1)), len(windows))
		for i, label := range labels {
			require.Contains(t, s.Mini.Keys(), fmt.Sprintf("ranking:~%v:{ranking:game}:%s", windows[i].Period, label))
		}
		require.NoError(t, w.Remove(background, "ann"))
		require.Empty(t, s.Mini.Keys())
	}
}

func TestWeekStart(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	for day := time.Sunday; day <= time.Saturday; day++ {
		begin, start := time.Date(2026, 12, 27+int(day), 5, 0, 0, 0, time.UTC), day
		s.Mini.SetTime(begin)
		w := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Weekly, WeekStart: &start, DayStart: 5 * time.Hour}}, nil)
		start++ // it was copied
		var scores []float64
		for _, at := range []time.Time{begin.Add(-1), begin, begin.AddDate(0, 0, 7).Add(-1), begin.AddDate(0, 0, 7)} {
			scores = append(scores, must(w.Increment(background, at, "ann", 1))[ranking.Weekly].Score)
		}
		require.Equal(t, []float64{1, 1, 2, 1}, scores, day)
	}
	require.Subset(t, s.Mini.Keys(), []string{"ranking:~weekly:{ranking:game}:2026-12-27", "ranking:~weekly:{ranking:game}:2026-W53"})
}
