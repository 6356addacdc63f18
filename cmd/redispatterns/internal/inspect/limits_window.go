package inspect

import (
	"strconv"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
)

// The counter of a fixed window outlives its window: by one second, or by eleven if the key was busy. So the
// existence of a counter does not show that it counts. This file reads the bounds of a window from its label.

// windowBounds returns the start and the end of a window with a label such as "2026-08-09T12:00" or
// "2026-08-09T12:30/5m0s". It reports false for a day, week or month, whose length depends on a time zone.
func windowBounds(label string) (start, end time.Time, ok bool) {
	const layout = "2006-01-02T15:04:05.000000"
	text, lengthText, hasLength := strings.Cut(label, "/")
	start, err := time.Parse(layout[:min(len(text), len(layout))], text)
	if err != nil {
		return start, end, false
	}
	var length time.Duration
	switch {
	case hasLength:
		length, _ = time.ParseDuration(lengthText) // An invalid length is 0, which is reported below.
	case len(text) == len("2006-01-02T15:04:05"):
		length = time.Second
	case len(text) == len("2006-01-02T15:04"):
		length = time.Minute
	case len(text) == len("2006-01-02T15"):
		length = time.Hour
	}
	return start, start.Add(length), length > 0
}

// calendarBounds is like windowBounds for a label such as "2026-08-09", "2026-W32" or "2026-08+09:00@15T093000".
// An anchor delays a window by less than its length, so with one the end is only an upper bound.
func calendarBounds(label string) (start, end time.Time, ok bool) {
	label, _, hasAnchor := strings.Cut(label, "@")
	var offset time.Duration
	if i := len(label) - len("+09:00"); strings.Contains(label, ":") && i > 0 {
		hoursAndMinutes := strings.Replace(label[i:], ":", "h", 1) + "m"
		offset, _ = time.ParseDuration(hoursAndMinutes)
		label = label[:i]
	}
	units := 1
	if hasAnchor {
		units = 2
	}
	// Leaderboards label their windows in the same way.
	if start, ok := (boardfmt.Window{Kind: boardfmt.Daily, Label: label}).Begin(); ok {
		return start.Add(-offset), start.AddDate(0, 0, units).Add(-offset), true
	}
	if start, ok := (boardfmt.Window{Kind: boardfmt.Weekly, Label: label}).Begin(); ok {
		return start.Add(-offset), start.AddDate(0, 0, 7*units).Add(-offset), true
	}
	start, ok = boardfmt.Window{Kind: boardfmt.Monthly, Label: label}.Begin()
	return start.Add(-offset), start.AddDate(0, units, 0).Add(-offset), ok
}

// mayShareLimitPrefix reports whether the application may keep its own data under a limiter's prefix.
func mayShareLimitPrefix(prefix string) bool { return !strings.Contains(prefix, limitRoot) }

// outlivesWindow reports whether a counter that expires at the given time, or never if that is zero, cannot be
// that of the window with the label.
//
// The margin covers a busy counter's eleven seconds, a shift of the clocks within a calendar window, and a TTL
// that was repaired after an outage. Such a TTL is late by the length of the outage, but if that exceeds the
// length of the window, the counter no longer counts.
func outlivesWindow(label string, expires time.Time) bool {
	start, end, ok := windowBounds(label)
	if !ok {
		start, end, ok = calendarBounds(label)
	}
	margin := min(end.Sub(start), 3*time.Hour) + time.Minute
	return !ok || expires.IsZero() || expires.After(end.Add(margin))
}

// windowHasEnded reports whether a window is over. Its counter expires at the given time, or never if that
// is zero.
func windowHasEnded(label string, expires, now time.Time) bool {
	if _, end, ok := windowBounds(label); ok {
		return !now.Before(end)
	}
	if expires.IsZero() {
		return false
	}
	// A calendar window ends on a whole minute, plus the seconds of an anchor such as "@15T093005". The
	// counter expires 1 to 11 seconds later, so rounding its expiry gives the end.
	var offset time.Duration
	if strings.Contains(label, "@") {
		seconds, _ := strconv.Atoi(label[len(label)-2:]) // limitfmt.WindowLabel has checked the digits.
		offset = time.Duration(seconds) * time.Second
	}
	return !now.Before(expires.Add(-offset).Round(time.Minute).Add(offset))
}
