package quota_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// windowAt returns when the window that contains t starts and stops, and its label without the separator.
func windowAt(limit quota.Limit, t time.Time) (start, stop time.Time, label string) {
	w := quota.WindowAt(limit, t)
	return w.Start, w.Stop, w.Label[1:]
}

func locationNamed(t *testing.T, name string) *time.Location {
	t.Helper()
	loc, err := time.LoadLocation(name)
	require.NoError(t, err)
	return loc
}

func TestWindowLabels(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	at := time.Date(2026, 10, 25, 12, 34, 56, 789e6, time.UTC) // the day on which summer time ends: 25 hours
	for _, c := range []struct {
		limit quota.Limit
		label string
		long  time.Duration
	}{
		{quota.Limit{Events: 1, Per: time.Second}, "2026-10-25T12:34:56", time.Second},
		{quota.Limit{Events: 1, Per: time.Minute}, "2026-10-25T12:34", time.Minute},
		{quota.Limit{Events: 1, Per: time.Hour}, "2026-10-25T12", time.Hour},
		{quota.Limit{Events: 1, Per: quota.Day}, "2026-10-25", 24 * time.Hour},
		{quota.Limit{Events: 1, Per: 90 * time.Second}, "2026-10-25T12:34:30/1m30s", 90 * time.Second},
		{quota.Limit{Events: 1, Per: 5 * time.Minute}, "2026-10-25T12:30/5m0s", 5 * time.Minute},
		{quota.Limit{Events: 1, Per: 250 * time.Millisecond}, "2026-10-25T12:34:56.750000/250ms", 250 * time.Millisecond},
		{quota.Calendar(1, quota.Daily, nil), "2026-10-25", 24 * time.Hour},
		{quota.Calendar(1, quota.Daily, berlin), "2026-10-25+02:00", 25 * time.Hour},
		{quota.Calendar(1, quota.Weekly, berlin), "2026-W43+02:00", 7*24*time.Hour + time.Hour},
		{quota.Calendar(1, quota.Monthly, berlin), "2026-10+02:00", 31*24*time.Hour + time.Hour},
	} {
		start, stop, label := windowAt(c.limit, at)
		require.Equal(t, c.label, label)
		require.Equal(t, c.long, stop.Sub(start), label)
		require.False(t, at.Before(start) || !at.Before(stop))
	}
}

// No two windows of a key that differ in length or place have the same Redis key, nor do windows of
// different keys.
func TestWindowKeysAreUnique(t *testing.T) {
	t.Parallel()
	tokyo := time.FixedZone("", 9*60*60)
	limits := []quota.Limit{quota.Calendar(1, quota.Daily, tokyo), quota.Calendar(1, quota.Weekly, nil), quota.Calendar(1, quota.Weekly, tokyo), quota.Calendar(1, quota.Monthly, nil), quota.Calendar(1, quota.Monthly, tokyo)}
	for _, per := range []time.Duration{
		time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second, time.Minute, 5 * time.Minute, 90 * time.Second, time.Hour,
		24 * time.Hour, 48 * time.Hour, 7 * 24 * time.Hour, time.Hour + time.Second,
	} {
		limits = append(limits, quota.Limit{Events: 1, Per: per})
	}
	seen := map[string]string{}
	for _, limit := range limits {
		at := time.Date(2026, 8, 9, 0, 0, 0, 0, time.UTC)
		for range 50 {
			start, stop, label := windowAt(limit, at)
			at = stop
			for _, key := range []string{"a", "a:2026-08-09T12", "a:b", "a:2026-08-09"} {
				name := key + ":" + label
				of := fmt.Sprint(key, " ", start.UnixMicro(), " ", stop.UnixMicro())
				if other, ok := seen[name]; ok {
					require.Equal(t, other, of, name)
				}
				seen[name] = of
			}
		}
	}
}

// Every quarter of an hour, a clock on the wall is read. A day has begun once the clock has shown
// midnight or has been set past it.
func TestCalendarWindowsAgainstAClockOnTheWall(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		zone string
		year int
	}{
		{"Asia/Tokyo", 2024}, {"Europe/Berlin", 2024}, {"America/Sao_Paulo", 2018}, {"America/Havana", 2024}, {"Asia/Beirut", 2022},
		{"Australia/Lord_Howe", 2024}, {"Pacific/Apia", 2011}, {"Asia/Kolkata", 2024}, {"America/St_Johns", 2006}, {"Africa/Cairo", 2014},
	} {
		loc, err := time.LoadLocation(c.zone)
		require.NoError(t, err)
		for kind, limit := range map[string]quota.Limit{
			"day": quota.Calendar(1, quota.Daily, loc), "week": quota.Calendar(1, quota.Weekly, loc), "month": quota.Calendar(1, quota.Monthly, loc),
		} {
			var latest, begins time.Time // the latest date that the clock has shown, and when its window began
			var shown, before string
			_, stop, _ := windowAt(limit, time.Date(c.year, 1, 1, 0, 0, 0, 0, time.UTC))
			for at := stop; at.Year() <= c.year; at = at.Add(15 * time.Minute) {
				y, m, d := at.In(loc).Date()
				if date := time.Date(y, m, d, 0, 0, 0, 0, time.UTC); date.After(latest) {
					latest = date
					shown = date.Format("2006-01-02")
					switch kind {
					case "week":
						year, week := date.ISOWeek()
						shown = fmt.Sprintf("%d-W%02d", year, week)
					case "month":
						shown = date.Format("2006-01")
					}
				}
				if shown != before {
					before, begins = shown, at
				} else if at.Sub(begins) > 3*time.Hour && at.Sub(begins)%(5*time.Hour) != 0 {
					continue // the clock was not set back just now
				}
				start, stop, label := windowAt(limit, at)
				require.True(t, strings.HasPrefix(label, shown), "%s, %s at %v: %s, not %s", c.zone, kind, at.In(loc), label, shown)
				require.True(t, start.Equal(begins), "%s, %s at %v: begins %v, not %v", c.zone, kind, at.In(loc), start, begins)
				require.True(t, at.Before(stop))
				_, next, _ := windowAt(limit, start.Add(-time.Microsecond))
				require.True(t, next.Equal(start), "%s, %s: the window before ends when this begins", c.zone, kind)
			}
		}
	}
}
