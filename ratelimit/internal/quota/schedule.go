package quota

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	days "github.com/redispatterns/redispatterns/internal/calendar"
)

// A schedule is the parsed Limit.Schedule of a calendar limit: "UNIT ZONE[ starting ANCHOR]".
type schedule struct {
	unit   CalendarUnit
	zone   zone
	anchor anchor
}

const beforeAnchor = " starting "

// schedule parses l.Schedule. With LimitFor, it runs for every decision.
func (l Limit) schedule() (schedule, error) {
	text, start, anchored := strings.Cut(l.Schedule, beforeAnchor)
	unit, name, _ := strings.Cut(text, " ")
	s := schedule{unit: CalendarUnit(unit), zone: zone{name: name, loc: l.Loc, custom: true}}
	if s.unit.length() == 0 {
		return schedule{}, errors.New(`must be "unlimited", or "day", "week" or "month" and a time zone`)
	}
	var err error
	if l.Loc == nil {
		s.zone, err = zoneNamed(name)
		if err != nil {
			return schedule{}, err
		}
	}
	if anchored {
		s.anchor, err = parseAnchor(s.unit, start)
	}
	return s, err
}

func (s schedule) String() string {
	text := string(s.unit) + " " + s.zone.name
	if s.anchor != (anchor{}) {
		text += beforeAnchor + s.anchor.format(s.unit)
	}
	return text
}

func (s schedule) limit(events int) Limit {
	l := Limit{Events: events, Per: s.unit.length(), Schedule: s.String()}
	if s.zone.custom {
		l.Loc = s.zone.loc
	}
	return l
}

// dateOf returns the first date of the local day, week or month that contains t. Dates are
// midnights of UTC, whose days all have 24 hours.
func (s schedule) dateOf(t time.Time) time.Time {
	t = t.In(s.zone.loc)
	year, month, today := t.Date()
	return time.Date(year, month, today-anchorAt(s.unit, t).days, 0, 0, 0, 0, time.UTC)
}

// start returns when a window starts in the day, week or month that begins on date.
func (s schedule) start(date time.Time) time.Time {
	toLastDay := s.unit.add(date, 1).Sub(date) - Day
	toAnchor := min(time.Duration(s.anchor.days)*Day, toLastDay) + s.anchor.clock
	return days.First(date.Add(toAnchor), s.zone.loc)
}

// A CalendarUnit is the period of a calendar limit.
type CalendarUnit string

const (
	Daily   CalendarUnit = "day"
	Weekly  CalendarUnit = "week"
	Monthly CalendarUnit = "month"
)

// length returns the nominal length of the unit, or 0 if there is no such unit.
func (u CalendarUnit) length() time.Duration {
	switch u {
	case Daily:
		return Day
	case Weekly:
		return 7 * Day
	case Monthly:
		return 30 * Day
	}
	return 0
}

// add returns the date n units after date.
func (u CalendarUnit) add(date time.Time, n int) time.Time {
	if u == Monthly {
		return date.AddDate(0, n, 0)
	}
	return date.Add(time.Duration(n) * u.length())
}

// An anchor is where windows start within a calendar day, week or month.
type anchor struct {
	days  int           // days since Monday, or since the first of the month
	clock time.Duration // the time on the wall clock, in whole seconds
}

// anchorAt returns the position of t in its day, week or month.
func anchorAt(unit CalendarUnit, t time.Time) anchor {
	hour, minute, second := t.Clock()
	a := anchor{clock: time.Duration(hour*3600+minute*60+second) * time.Second}
	switch unit {
	case Weekly:
		a.days = int(t.Weekday()+6) % 7
	case Monthly:
		a.days = t.Day() - 1
	}
	return a
}

// format returns text such as "04:00", "Sunday" or "15 09:30".
func (a anchor) format(unit CalendarUnit) string {
	var text string
	switch unit {
	case Weekly:
		text = weekdayName(a.days)
	case Monthly:
		text = strconv.Itoa(a.days + 1)
	}
	if a.clock != 0 {
		text += " " + shortClock(a.clock)
	}
	return strings.TrimSpace(text)
}

// parseAnchor is the inverse of anchor.format.
func parseAnchor(unit CalendarUnit, text string) (anchor, error) {
	var a anchor
	first, clock, hasClock := strings.Cut(text, " ")
	switch unit {
	case Daily:
		clock, hasClock = text, true
	case Weekly:
		var ok bool
		a.days, ok = parseWeekday(first)
		if !ok {
			return anchor{}, fmt.Errorf("a week starts on a weekday such as Sunday, not %.64q", first)
		}
	case Monthly:
		n, err := strconv.Atoi(first)
		if err != nil || n < 1 || n > 31 {
			return anchor{}, fmt.Errorf("a month starts on a day from 1 to 31, not %.64q", first)
		}
		a.days = n - 1
	}
	if hasClock {
		var ok bool
		a.clock, ok = parseClock(clock)
		if !ok {
			return anchor{}, fmt.Errorf("the time of day is %.64q, must be 00:00 to 23:59:59", clock)
		}
	}
	return a, nil
}

func weekdayName(afterMonday int) string { return time.Weekday((afterMonday + 1) % 7).String() }

// parseWeekday accepts at least the first three letters of a weekday.
func parseWeekday(text string) (afterMonday int, ok bool) {
	for i := range 7 {
		if name := weekdayName(i); 3 <= len(text) && len(text) <= len(name) && strings.EqualFold(text, name[:len(text)]) {
			return i, true
		}
	}
	return 0, false
}

func formatClock(d time.Duration, layout string) string { return time.Time{}.Add(d).Format(layout) }

// shortClock formats less than a day as "09:30", or as "09:30:15" if it has seconds.
func shortClock(d time.Duration) string {
	return strings.TrimSuffix(formatClock(d, time.TimeOnly), ":00")
}

// parseClock is the inverse of shortClock.
func parseClock(text string) (time.Duration, bool) {
	layout := time.TimeOnly
	if strings.Count(text, ":") == 1 {
		layout = "15:04"
	}
	t, err := time.Parse(layout, text)
	return anchorAt(Daily, t).clock, err == nil
}
