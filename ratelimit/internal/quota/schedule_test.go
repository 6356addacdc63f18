package quota_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

func TestStartingAt(t *testing.T) {
	t.Parallel()
	york := locationNamed(t, "America/New_York")
	moment := func(text string) time.Time {
		at, err := time.Parse("2006-01-02 15:04Z07", text)
		require.NoError(t, err)
		return at
	}
	for _, test := range []struct {
		name   string
		limit  quota.Limit
		anchor string
		starts []string
		label  string // of the first window
	}{
		{"shorter months", quota.Calendar(1, quota.Monthly, nil), "2026-01-31 00:00Z",
			[]string{"2027-12-31 00:00Z", "2028-01-31 00:00Z", "2028-02-29 00:00Z", "2028-03-31 00:00Z", "2028-04-30 00:00Z"}, "2027-12@31T000000"},
		{"before the anchor, in the limit's zone", quota.Calendar(1, quota.Monthly, york), "2030-01-31 02:30Z",
			[]string{"2026-01-30 21:30-05", "2026-02-28 21:30-05", "2026-03-30 21:30-04"}, "2026-01-05:00@30T213000"},
		{"Sundays", quota.Calendar(1, quota.Weekly, york), "2026-01-04 00:00-05",
			[]string{"2026-03-01 00:00-05", "2026-03-08 00:00-05", "2026-03-15 00:00-04"}, "2026-W09-05:00@7T000000"},
		{"a skipped time", quota.Calendar(1, quota.Daily, york), "2026-01-01 02:30-05",
			[]string{"2026-03-07 02:30-05", "2026-03-08 03:00-04", "2026-03-09 02:30-04"}, "2026-03-07-05:00@1T023000"},
		{"a repeated time", quota.Calendar(1, quota.Daily, york), "2026-01-01 01:30-05",
			[]string{"2026-10-31 01:30-04", "2026-11-01 01:30-04", "2026-11-02 01:30-05"}, "2026-10-31-04:00@1T013000"},
		{"the usual start keeps its key", quota.Calendar(1, quota.Monthly, york), "2026-01-01 00:00-05",
			[]string{"2040-12-01 00:00-05", "2041-01-01 00:00-05"}, "2040-12-05:00"},
	} {
		limit := test.limit.StartingAt(time.Now()).StartingAt(moment(test.anchor)) // the last one applies
		for i := range len(test.starts) - 1 {
			wantStart, wantStop := moment(test.starts[i]), moment(test.starts[i+1])
			for _, at := range []time.Time{wantStart, wantStart.Add(45 * time.Minute), wantStop.Add(-1)} {
				start, stop, label := windowAt(limit, at)
				require.WithinDuration(t, wantStart, start, 0, test.name)
				require.WithinDuration(t, wantStop, stop, 0, test.name)
				require.Equal(t, i == 0, label == test.label, "%s: %s", test.name, label)
			}
		}
	}
}

func TestStartingAtLeavesNoGapUntil2100(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"America/Havana", "Australia/Lord_Howe", "Pacific/Apia"} {
		loc, labels := locationNamed(t, name), map[string]bool{}
		for _, day := range []int{1, 30, 31} {
			at := time.Date(2011, 1, day, 0, 0, 0, 0, loc)
			for limit := quota.Calendar(1, quota.Monthly, loc).StartingAt(at); at.Year() <= 2100; {
				start, stop, label := windowAt(limit, at)
				if !start.Equal(at) || stop.Sub(start) < 27*24*time.Hour || labels[label] {
					t.Fatalf("%v at %v: window %s from %v to %v", limit, at, label, start, stop)
				}
				at, labels[label] = stop, true
			}
		}
	}
}
