package boardfmt

import (
	"fmt"
	"strings"
	"time"
)

// A Window identifies the board of one hour, day, week or month. The zero Window is the board itself,
// which is also the all-time board.
type Window struct {
	Kind  string // one of the constants below
	Label string
}

// The kinds of windows, each with an example of its label.
const (
	Hourly  = "hourly"  // "2026-08-09T11:00", its beginning in UTC, because local hours can repeat
	Daily   = "daily"   // "2026-08-09", a local date
	Weekly  = "weekly"  // "2026-W32" for an ISO week; its first day if it does not begin on Monday
	Monthly = "monthly" // "2026-08"
)

// Kinds lists the kinds of windows, shortest first.
var Kinds = []string{Hourly, Daily, Weekly, Monthly}

var layouts = map[string]string{Hourly: "2006-01-02T15:04", Daily: time.DateOnly, Weekly: time.DateOnly, Monthly: "2006-01"}

// Label returns the label of the window that begins at the given time. For an hour that is a time in
// UTC, and otherwise a local date.
func Label(kind string, begin time.Time) string {
	if kind == Weekly && begin.Weekday() == time.Monday {
		year, week := begin.ISOWeek()
		return fmt.Sprintf("%04d-W%02d", year, week)
	}
	return begin.Format(layouts[kind])
}

// Begin is the inverse of Label, and returns a time in UTC. It reports false if Label never writes w.
func (w Window) Begin() (time.Time, bool) {
	begin, err := time.Parse(layouts[w.Kind], w.Label)
	if w.Kind == Weekly && err != nil {
		var year, week int
		_, err = fmt.Sscanf(w.Label, "%d-W%d", &year, &week)
		fourth := time.Date(year, time.January, 4, 0, 0, 0, 0, time.UTC) // which is always in week 1
		begin = fourth.AddDate(0, 0, 7*(week-1)-int(fourth.Weekday()+6)%7)
	}
	return begin, err == nil && w.Label != "" && Label(w.Kind, begin) == w.Label
}

// Name returns the name of w in the window index, such as "daily:2026-08-09" or "alltime".
func (w Window) Name() string {
	if w == (Window{}) {
		return "alltime"
	}
	return w.Kind + ":" + w.Label
}

// WindowNamed is the inverse of Name.
func WindowNamed(name string) Window {
	if kind, label, ok := strings.Cut(name, ":"); ok {
		return Window{kind, label}
	}
	return Window{}
}

// NewYearWithin returns the turn of the year in UTC if it lies strictly between begin and end. Such an
// hour can be stored as two windows, of which the second begins at the turn.
func NewYearWithin(begin, end time.Time) (time.Time, bool) {
	turn := time.Date(end.UTC().Year(), time.January, 1, 0, 0, 0, 0, time.UTC)
	return turn, turn.After(begin) && turn.Before(end)
}
