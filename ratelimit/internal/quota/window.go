package quota

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"time"
)

// A Window is one period of a limit.
type Window struct {
	limit       Limit
	Start, Stop time.Time
	Label       string // suffix of the window's Redis keys, such as ":2026-08-09"; unique for each window
}

// WindowAt returns the window of a limit that contains t. Windows follow each other without a gap.
func WindowAt(limit Limit, t time.Time) *Window {
	w := &Window{limit: limit}
	if !limit.IsCalendar() {
		per := limit.Per.Microseconds()
		w.Start = time.UnixMicro(t.UnixMicro() / per * per).UTC()
		w.Stop = w.Start.Add(limit.Per)
		w.Label = ":" + label(w.Start, limit.Per)
		return w
	}
	s, _ := limit.schedule() // cannot fail, because Check has accepted the limit
	date := s.dateOf(t)
	w.Start, w.Stop = s.start(date), s.start(s.unit.add(date, 1))
	for t.Before(w.Start) { // the anchor is still to come
		date = s.unit.add(date, -1)
		w.Start, w.Stop = s.start(date), w.Start
	}
	for !t.Before(w.Stop) { // the clocks were set back at midnight: the next day has begun already
		date = s.unit.add(date, 1)
		w.Start, w.Stop = w.Stop, s.start(s.unit.add(date, 1))
	}
	w.Label = calendarLabel(s, date, w.Start)
	return w
}

// calendarLabel names the window that starts in the day, week or month of date.
func calendarLabel(s schedule, date, start time.Time) string {
	var label string
	switch s.unit {
	case Daily:
		label = date.Format(":2006-01-02")
	case Weekly:
		year, week := date.ISOWeek()
		label = fmt.Sprintf(":%d-W%02d", year, week)
	case Monthly:
		label = date.Format(":2006-01")
	}
	if _, east := start.Zone(); east != 0 { // the local day differs from the UTC day of the same date
		label += start.Format("-07:00:00")[:6]
	}
	if s.anchor != (anchor{}) {
		label += "@" + strconv.Itoa(s.anchor.days+1) + formatClock(s.anchor.clock, "T150405")
	}
	return label
}

// label formats a window's start with the precision that its length needs. It appends the length,
// unless that is one second, minute, hour or day.
func label(start time.Time, per time.Duration) string {
	const layout = "2006-01-02T15:04:05.000000"
	width := len(layout)
	for _, unit := range []struct {
		length time.Duration
		width  int
	}{{time.Second, 19}, {time.Minute, 16}, {time.Hour, 13}, {Day, 10}} {
		if per%unit.length == 0 {
			width = unit.width
		}
		if per == unit.length {
			return start.Format(layout[:width])
		}
	}
	return start.Format(layout[:width]) + "/" + per.String()
}

// A LastWindow caches the most recent window, because consecutive calls usually need the same one.
type LastWindow struct{ atomic.Pointer[Window] }

// At is like WindowAt, but uses the cache.
func (l *LastWindow) At(limit Limit, t time.Time) *Window {
	w := l.Load()
	if w == nil || !w.limit.samePeriod(limit) || t.Before(w.Start) || !t.Before(w.Stop) {
		w = WindowAt(limit, t)
		l.Store(w)
	}
	return w
}
