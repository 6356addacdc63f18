package ratelimit

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// A Limit is a number of events per period, such as PerMinute(100). ParseLimit reads one
// from text, and Spec from a flag or a configuration file.
type Limit struct {
	Events int           // 0 denies everything; a negative number is an error
	Per    time.Duration // at least one millisecond
	Burst  int           // size of a token bucket; the default is Events

	// Schedule is empty for a plain number per period. Unlimited, Daily, Weekly, Monthly,
	// StartingAt and ParseLimit set it, for example to "month Asia/Tokyo". It is exported
	// so that JSON and other encodings preserve these limits.
	Schedule string `json:",omitempty" xml:",omitempty" yaml:",omitempty" toml:",omitempty"`

	loc *time.Location // nil unless the zone in Schedule cannot be found by its name
}

// Schedules that are not calendars. StartingAt leaves the last two for check to report.
const (
	unlimited            = "unlimited"
	startWithoutCalendar = "starting without a calendar"
	startAtZeroTime      = "starting at the zero time"
)

const day = 24 * time.Hour

// Unlimited allows everything without contacting Redis. It is meant for LimitFor.
var Unlimited = Limit{Schedule: unlimited}

// PerSecond returns a limit of events per second.
func PerSecond(events int) Limit { return Limit{Events: events, Per: time.Second} }

// PerMinute returns a limit of events per minute.
func PerMinute(events int) Limit { return Limit{Events: events, Per: time.Minute} }

// PerHour returns a limit of events per hour.
func PerHour(events int) Limit { return Limit{Events: events, Per: time.Hour} }

// Daily returns a limit of events per calendar day in a time zone; nil means UTC. Only fixed
// windows support calendar limits.
func Daily(events int, loc *time.Location) Limit { return calendar(events, daily, loc) }

// Weekly is like Daily for weeks, which begin on Monday.
func Weekly(events int, loc *time.Location) Limit { return calendar(events, weekly, loc) }

// Monthly is like Daily for months.
func Monthly(events int, loc *time.Location) Limit { return calendar(events, monthly, loc) }

func calendar(events int, unit calendarUnit, loc *time.Location) Limit {
	return schedule{unit: unit, zone: zoneOf(loc)}.limit(events)
}

// StartingAt aligns a calendar limit to t, such as the start of a subscription. Windows
// begin at t's time of day, to the second: monthly ones on its day of the month, and weekly
// ones on its weekday. All are read in the limit's time zone. A month that lacks the day,
// such as the 31st, uses its last day. The limit also applies before t.
//
// Unlimited stays as it is. For any other limit that is not Daily, Weekly or Monthly, and
// for the zero time, the result is a Limit that limiters reject with an error.
func (l Limit) StartingAt(t time.Time) Limit {
	switch {
	case l.Schedule == "":
		l.Schedule = startWithoutCalendar
	case l.isCalendar() && t.IsZero():
		l.Schedule = startAtZeroTime
	case l.isCalendar():
		if s, err := l.schedule(); err == nil { // otherwise check reports the error
			s.anchor = anchorAt(s.unit, t.In(s.zone.loc))
			l.Schedule = s.String()
		}
	}
	return l
}

func (l Limit) isUnlimited() bool { return l.Schedule == unlimited }

func (l Limit) isCalendar() bool {
	if l.Schedule == "" {
		return false
	}
	unit, _, _ := strings.Cut(l.Schedule, " ")
	return calendarUnit(unit).length() > 0
}

// samePeriod reports whether two limits differ at most in Events and Burst.
func (l Limit) samePeriod(other Limit) bool {
	return l.Per == other.Per && l.Schedule == other.Schedule && l.loc == other.loc
}

// size is the greatest cost that is ever allowed.
func (l Limit) size() int {
	switch {
	case l.isUnlimited():
		return math.MaxInt
	case l.Events > 0 && l.Burst > 0:
		return l.Burst
	}
	return l.Events
}

const (
	maxEvents = 1<<53 - 1 // scripts count exactly up to this number
	maxPer    = 100 * 365 * day
)

// check returns an error if Redis could not count the limit exactly. Only a token bucket has a
// burst.
func (l Limit) check(hasBurst bool) error {
	switch {
	case l.isUnlimited():
		return nil
	case l.Schedule == startWithoutCalendar:
		return errors.New("Limit.StartingAt needs a calendar limit: Daily, Weekly or Monthly")
	case l.Schedule == startAtZeroTime:
		return errors.New("the time of Limit.StartingAt is zero")
	case l.Events < 0 || int64(l.Events) > maxEvents:
		return fmt.Errorf("Limit.Events is %d, must be 0 to %d", l.Events, int64(maxEvents))
	case l.Per < time.Millisecond || l.Per > maxPer:
		return fmt.Errorf("Limit.Per is %v, must be 1ms to 100 years", l.Per)
	case l.Burst != 0 && !hasBurst:
		return fmt.Errorf("Limit.Burst is %d, but only a token bucket has a burst", l.Burst)
	case l.Burst < 0 || int64(l.Burst) > maxEvents:
		return fmt.Errorf("Limit.Burst is %d, must be 0 to %d", l.Burst, int64(maxEvents))
	case hasBurst && l.isCalendar():
		return fmt.Errorf("a token bucket has no calendar limits")
	case l.Schedule != "":
		if _, err := l.schedule(); err != nil {
			return fmt.Errorf("Limit.Schedule is %.64q: %w", l.Schedule, err)
		}
	}
	return nil
}

// counts reports whether events have to be counted for the limit.
func (l Limit) counts() bool { return !l.isUnlimited() && l.Events > 0 }

// period returns in which time the whole limit is available.
func (l Limit) period() time.Duration {
	if l.Burst > 0 && l.Events > 0 {
		return time.Duration(float64(l.Per) * float64(l.Burst) / float64(l.Events))
	}
	return l.Per
}
