package ranking_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestBounds(t *testing.T) {
	t.Parallel()
	const layout = "2006-01-02 15:04 -07:00"
	c, sunday := redistest.Mini(t).Client(t), new(time.Sunday)
	for _, tt := range []struct {
		name, zone string
		window     ranking.Window
		begin, end string
	}{
		{"hour", "Asia/Kathmandu", ranking.Window{Period: ranking.Hourly}, "2026-03-07 12:00 +05:45", "2026-03-07 13:00 +05:45"},
		{"hour ignores DayStart", "UTC", ranking.Window{Period: ranking.Hourly, DayStart: 90 * time.Minute}, "2026-03-07 12:00 +00:00", "2026-03-07 13:00 +00:00"},
		{"repeated hour", "America/New_York", ranking.Window{Period: ranking.Hourly}, "2026-11-01 01:00 -04:00", "2026-11-01 01:00 -05:00"},
		{"half an hour", "Australia/Lord_Howe", ranking.Window{Period: ranking.Hourly}, "2026-10-04 02:30 +11:00", "2026-10-04 03:00 +11:00"},
		{"hour across New Year in UTC", "Australia/Adelaide", ranking.Window{Period: ranking.Hourly}, "2027-01-01 10:00 +10:30", "2027-01-01 11:00 +10:30"},
		{"day", "Asia/Tokyo", ranking.Window{Period: ranking.Daily, DayStart: 5 * time.Hour}, "2026-12-31 05:00 +09:00", "2027-01-01 05:00 +09:00"},
		{"day of 23 hours", "America/New_York", ranking.Window{Period: ranking.Daily}, "2026-03-08 00:00 -05:00", "2026-03-09 00:00 -04:00"},
		{"day of 25 hours", "America/New_York", ranking.Window{Period: ranking.Daily}, "2026-11-01 00:00 -04:00", "2026-11-02 00:00 -05:00"},
		{"skipped DayStart", "Europe/Berlin", ranking.Window{Period: ranking.Daily, DayStart: 150 * time.Minute}, "2026-03-29 03:00 +02:00", "2026-03-30 02:30 +02:00"},
		{"repeated DayStart", "Europe/Berlin", ranking.Window{Period: ranking.Daily, DayStart: 150 * time.Minute}, "2026-10-25 02:30 +02:00", "2026-10-26 02:30 +01:00"},
		{"skipped midnight", "America/Santiago", ranking.Window{Period: ranking.Daily}, "2022-09-10 00:00 -04:00", "2022-09-11 01:00 -03:00"},
		{"skipped day", "Pacific/Apia", ranking.Window{Period: ranking.Daily}, "2011-12-29 00:00 -10:00", "2011-12-31 00:00 +14:00"},
		{"week", "Asia/Tokyo", ranking.Window{Period: ranking.Weekly, DayStart: 5 * time.Hour}, "2026-12-28 05:00 +09:00", "2027-01-04 05:00 +09:00"},
		{"week from Sunday", "America/New_York", ranking.Window{Period: ranking.Weekly, WeekStart: sunday, DayStart: 23 * time.Hour}, "2026-03-01 23:00 -05:00", "2026-03-08 23:00 -04:00"},
		{"month of a leap year", "UTC", ranking.Window{Period: ranking.Monthly}, "2028-02-01 00:00 +00:00", "2028-03-01 00:00 +00:00"},
		{"month with a clock change", "Europe/Berlin", ranking.Window{Period: ranking.Monthly, DayStart: 4 * time.Hour}, "2026-10-01 04:00 +02:00", "2026-11-01 04:00 +01:00"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.window.Location = must(time.LoadLocation(tt.zone))
			w := newWindows(t, c, "game", []ranking.Window{tt.window}, nil)
			wantBegin, wantEnd := must(time.Parse(layout, tt.begin)).UTC(), must(time.Parse(layout, tt.end)).UTC()
			for _, at := range []time.Time{wantBegin, wantBegin.Add(wantEnd.Sub(wantBegin) / 2), wantEnd.Add(-1)} {
				begin, end, err := w.Bounds(background, tt.window.Period, at)
				require.NoError(t, err)
				require.Equal(t, wantBegin.In(tt.window.Location), begin, "at %v", at)
				require.Equal(t, wantEnd.In(tt.window.Location), end, "at %v", at)
			}
			next, _, err := w.Bounds(background, tt.window.Period, wantEnd)
			require.NoError(t, err)
			require.Equal(t, tt.end, next.Format(layout), "the end belongs to the next window")
		})
	}
}

// Writes and BoardBefore change boards exactly at the bounds.
func TestBoundsAgreeWithBoards(t *testing.T) {
	t.Parallel()
	s, now := redistest.Mini(t), time.Date(2026, time.October, 25, 0, 45, 0, 0, time.UTC) // Berlin's clocks go back in 15 minutes
	s.Mini.SetTime(now)
	c := s.Client(t)
	for p := ranking.Hourly; p < ranking.AllTime; p++ {
		w := newWindows(t, c, "game", []ranking.Window{{
			Period: p, Location: must(time.LoadLocation("Europe/Berlin")), DayStart: 150 * time.Minute, WeekStart: new(time.Sunday), Late: 40 * oneDay,
		}}, nil)
		begin, end, err := w.Bounds(background, p, now)
		require.NoError(t, err)
		for member, at := range map[string]time.Time{"early": begin.Add(-1), "first": begin, "last": end.Add(-1), "late": end} {
			require.NoError(t, failure(w.Set(background, at, member, 1)))
		}
		require.Equal(t, []ranking.Entry{entry(1, "early", 1)}, collect(t, w.BoardBefore(p, begin)), p)
		require.Equal(t, []ranking.Entry{entry(1, "last", 1), entry(2, "first", 1)}, collect(t, w.BoardBefore(p, end)), p)
	}
}

func TestBoundsAsksRedisOnlyForTheZeroTime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		s.Mini.SetTime(time.Date(2031, time.May, 6, 7, 8, 9, 0, time.UTC))
		network, trips := s.Network(t), 0
		c := network.Client(t, redistest.ObeyContext)
		c.AddHook(redistest.Around(func(_ []redis.Cmder, send func() error) error { trips++; return send() }))
		w := newWindows(t, c, "game", everyWindow, nil)

		network.Begin(redistest.Disconnection)
		for p := ranking.Hourly; p < ranking.AllTime; p++ {
			_, _, err := w.Bounds(background, p, time.Now())
			require.NoError(t, err)
		}
		require.Zero(t, trips)
		begin, end, err := w.Bounds(background, ranking.Daily, time.Time{})
		require.ErrorContains(t, err, "bounds", "the local clock is no substitute")
		require.Zero(t, begin)
		require.Zero(t, end)

		network.End()
		begin, end, err = w.Bounds(background, ranking.Daily, time.Time{})
		require.NoError(t, err)
		require.Equal(t, time.Date(2031, time.May, 6, 0, 0, 0, 0, time.UTC), begin)
		require.Equal(t, time.Date(2031, time.May, 7, 0, 0, 0, 0, time.UTC), end)
	})
}

// The period is checked first, so that an outage does not hide the mistake.
func TestBoundsOfWrongPeriods(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	w := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, nil)
	require.NoError(t, c.Close())
	for p, want := range map[ranking.Period]string{
		ranking.AllTime: "the window of AllTime never ends",
		ranking.Weekly:  "there is no window with Period weekly",
		0:               "there is no window with Period Period(0)",
		200:             "there is no window with Period Period(200)",
	} {
		for _, at := range []time.Time{{}, time.Now()} {
			begin, end, err := w.Bounds(background, p, at)
			require.ErrorContains(t, err, want)
			require.Zero(t, begin)
			require.Zero(t, end)
		}
	}
}

func TestBoundsAtTheEndOfTime(t *testing.T) {
	t.Parallel()
	w := newWindows(t, redistest.Mini(t).Client(t), "game", everyWindow, nil)
	_, end, err := w.Bounds(background, ranking.Daily, time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC))
	require.NoError(t, err)
	require.Equal(t, time.Date(10000, time.January, 1, 0, 0, 0, 0, time.UTC), end)
	_, _, err = w.Bounds(background, ranking.Daily, time.Unix(1<<63-62135596801, 999999999)) // the largest Time
	require.ErrorContains(t, err, "must not be after 9999")
}
