package quota_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// Only the Schedule of a limit survives an encoding, so it alone must lead to the same days.
func TestScheduleIgnoresAMisleadingZoneName(t *testing.T) {
	t.Parallel()
	for _, loc := range []*time.Location{
		time.Local, locationNamed(t, "Europe/Berlin"), locationNamed(t, "Etc/GMT+9"),
		time.FixedZone("", 0), time.FixedZone("my office", -12345), time.FixedZone("Asia/Tokyo", 9*3600),
		time.FixedZone("CET", 3600), time.FixedZone("UTC", 7200), time.FixedZone("Local", 60), time.FixedZone("UTC+9", -9*3600),
	} {
		limit := quota.Calendar(1, quota.Daily, loc)
		limit.Loc = nil
		summer := time.Date(2030, 7, 1, 0, 0, 0, 0, loc)
		require.WithinDuration(t, summer, quota.WindowAt(limit, summer).Start, 0, "%v", loc)
	}
}

func TestWindowsInAZoneFromTheProgramsOwnData(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("/usr/share/zoneinfo/Europe/Berlin")
	if err != nil {
		t.Skip(err)
	}
	office, err := time.LoadLocationFromTZData("Office", data)
	require.NoError(t, err)
	limit := quota.Calendar(1, quota.Monthly, office).StartingAt(time.Date(2030, 1, 15, 0, 0, 0, 0, office))
	start := quota.WindowAt(limit, time.Date(2030, 8, 1, 0, 0, 0, 0, office)).Start
	require.Equal(t, "2030-07-15T00:00:00+02:00", start.Format(time.RFC3339))
}
