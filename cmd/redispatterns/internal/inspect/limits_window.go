package inspect

import (
	"fmt"
	"strconv"
	"strings"
	"time"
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

// livesTooLong reports whether a key with the given reply to PTTL never expires, or outlives the window
// that its name ends with by more than a day.
func livesTooLong(label string, pttl int64, now time.Time) bool {
	if pttl < 0 {
		return pttl == -1 // -2 means that the key is gone
	}
	_, end, ok := windowBounds(label)
	var year, week int
	if day, err := time.Parse(time.DateOnly, label); err == nil {
		end, ok = day.AddDate(0, 0, 1), true
	} else if month, err := time.Parse("2006-01", label); err == nil {
		end, ok = month.AddDate(0, 1, 0), true
	} else if _, err := fmt.Sscanf(label, "%d-W%d", &year, &week); err == nil && len(label) == len("2006-W01") {
		end, ok = time.Date(year, time.January, 4+7*week, 0, 0, 0, 0, time.UTC), true // January 4 is in week 1.
	}
	return ok && now.UnixMilli()+pttl > end.AddDate(0, 0, 1).UnixMilli()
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
