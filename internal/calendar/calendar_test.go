package calendar_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/calendar"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

const day = 24 * time.Hour

var from, until = date(2010, 1, 1), date(2101, 1, 2)

func date(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

func eachZone(t *testing.T, check func(*testing.T, *time.Location)) {
	for source, zones := range map[string]func(testing.TB) []*time.Location{"Go": redistest.GoZones, "system": redistest.SystemZones} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			for _, loc := range zones(t) {
				check(t, loc)
			}
		})
	}
}

// wall returns what the local clock shows at t, as a time of UTC.
func wall(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// checkFirst compares First with the wall clock, which does not depend on ZoneBounds.
func checkFirst(t *testing.T, shown time.Time, loc *time.Location) {
	got := calendar.First(shown, loc)
	if wall(got).Before(shown) || !wall(got.Add(-1)).Before(shown) || !wall(got.Add(-time.Hour)).Before(shown) {
		t.Fatalf("First(%v, %v) = %v", shown, loc, got)
	}
}

// The ends of zones include those of all years that are given by a rule.
func TestEveryEndOfAZoneUntil2100(t *testing.T) {
	t.Parallel()
	eachZone(t, func(t *testing.T, loc *time.Location) {
		for at := from.In(loc); at.Before(until); {
			end := calendar.ZoneEnd(at)
			if end.IsZero() {
				return
			}
			if last := end.Add(-1); !end.After(at) || wall(last).Sub(wall(at)) != last.Sub(at) {
				t.Fatalf("ZoneEnd(%v) in %v = %v", at, loc, end)
			}
			checkFirst(t, wall(end).Add(-time.Minute), loc)
			checkFirst(t, wall(end), loc)
			checkFirst(t, wall(end).Truncate(day).Add(day), loc)
			at = end
		}
	})
}

func TestEveryDayUntil2100(t *testing.T) {
	t.Parallel()
	// Among these are shifts at midnight, by half an hour and by a whole day.
	names := []string{"America/New_York", "America/Havana", "America/Santiago", "Australia/Lord_Howe", "Pacific/Apia"}
	eachZone(t, func(t *testing.T, loc *time.Location) {
		if !slices.Contains(names, loc.String()) {
			return
		}
		for midnight := from; midnight.Before(until); midnight = midnight.Add(day) {
			checkFirst(t, midnight, loc)
		}
	})
}

func TestEndOfAYearIsNoShift(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	require.True(t, calendar.Shifts(date(2040, 3, 25).Add(time.Hour).In(berlin)))
	require.False(t, calendar.Shifts(date(2040, 12, 31).In(berlin)))
	require.False(t, calendar.Shifts(date(2041, 1, 1).In(berlin)))
}

func TestFixedZones(t *testing.T) {
	t.Parallel()
	for hours := -23; hours <= 23; hours++ {
		checkFirst(t, from, time.FixedZone("fixed", hours*3600))
	}
}
