package limitfmt

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"
)

// The scripts of redisstore write the values that this file reads, and take each one apart in a comment.

// MaxState is more than the length of any state.
const MaxState = 256

// earliestTime tells times from counts in untagged states. In microseconds, it is in the year 1973.
const earliestTime = 1e14

// A Bucket is the state of a token bucket.
type Bucket struct {
	Full time.Time // The bucket will be full at this time.

	// The limit under which tokens were last taken. An untagged state leaves it zero.
	Per          time.Duration
	Events, Size int64

	perMicro, rest int64
}

// A Counter is the state of a sliding counter, an anchored window, or a rule with fixed windows.
type Counter struct {
	Kind         CounterKind
	Per          time.Duration // It is 0 for the kinds Untagged and Calendar.
	Start        time.Time     // The window begins at this time, which lies ahead after a reservation.
	Events, Last int64         // They are the events of that window and of the one before.
}

// A CounterKind is the algorithm that the tag of a Counter names.
type CounterKind string

const (
	Untagged CounterKind = ""
	Sliding  CounterKind = slidingDigit
	Fixed    CounterKind = fixedDigit
	Calendar CounterKind = calendarDigit
	Anchored CounterKind = anchoredDigit
)

var (
	bucketState  = lazyRegexp(`^(\d{1,17})(?: (?:0([1-7][0-7]*[0-8])9([1-7][0-7]*)9([0-7]*)9([0-7]*)9)?(\d{0,16})(?: (\d{15,17}))?)?$`)
	counterState = lazyRegexp(`^(\d{1,17}) (0|[1-9]\d{0,16}) (\d{1,17})(?: 0[0-7]([1-4])(\d+)| [1-9]\d{14,16})?$`)
	reservedList = lazyRegexp(`^\d+ \d+(?: \d+:\d+)*$`)
	logEntry     = lazyRegexp(`^\d{18,19}$`)
)

// ParseBucket reads the state of a token bucket. That of a rule must have lost its mark: see ParseRule.
func ParseBucket(value string) (Bucket, bool) {
	m := bucketState().FindStringSubmatch(value)
	if m == nil {
		return Bucket{}, false
	}
	full, period, events, burst, extra, rest := decimal(m[1]), m[2], m[3], m[4], m[5], m[6]
	b := Bucket{Full: time.UnixMicro(full).UTC()}
	if period == "" {
		return b, full >= earliestTime
	}
	b.Per, b.Events, b.perMicro, b.rest = parsePeriodTag(period), parseOctal(events), 1+parseOctal(extra), decimal(rest)
	b.Size = cmp.Or(parseOctal(burst), b.Events)
	return b, b.Per > 0 && b.Events > 0 && b.cost() <= 1<<53
}

// cost returns the units of debt for one token, as parseRate in formulas.lua does.
func (b Bucket) cost() float64 {
	return math.Ceil(float64(b.Per.Microseconds()) / (float64(b.Events) / float64(b.perMicro)))
}

// At returns how many tokens a bucket that records its limit lacks at the time now, which after an
// overdraft or a reservation are more than its size. It also returns when one token will be there.
func (b Bucket) At(now time.Time) (missing int64, next time.Time) {
	cost, perMicro := b.cost(), float64(b.perMicro)
	debt := max(float64(b.Full.UnixMicro()-now.UnixMicro())*perMicro+float64(b.rest), 0)
	wait := max(debt-float64(b.Size-1)*cost, 0) / perMicro
	return int64(math.Ceil(debt / cost)), time.UnixMicro(now.UnixMicro() + int64(math.Ceil(wait))).UTC()
}

// ParseCounter reads the state of a counter.
func ParseCounter(value string) (Counter, bool) {
	m := counterState().FindStringSubmatch(value)
	if m == nil {
		return Counter{}, false
	}
	start := decimal(m[1])
	c := Counter{Kind: CounterKind(m[4]), Start: time.UnixMicro(start).UTC(), Events: decimal(m[2]), Last: decimal(m[3])}
	switch c.Kind {
	case Untagged: // The window of a very long period starts at 0.
		return c, c.Last < earliestTime && (start == 0 || start >= earliestTime)
	case Calendar:
		return c, true
	}
	c.Per = parsePeriodTag(m[5])
	return c, c.Per > 0
}

// ParseCount reads the counter of a fixed window that expires at the given time. An untagged bucket is
// one number too, but a time before its expiry.
func ParseCount(value string, expires time.Time) (int64, bool) {
	n, err := strconv.ParseInt(value, 10, 64)
	return n, err == nil && n >= 0 && (n < earliestTime || n > expires.UnixMicro())
}

// ParseBlock returns when a block ends.
func ParseBlock(value string) (time.Time, bool) {
	end, err := strconv.ParseInt(value, 10, 64)
	return time.UnixMicro(end).UTC(), err == nil
}

// ParseLogEntry returns the time of an entry in the log of a sliding window.
func ParseLogEntry(member string, score float64) (time.Time, bool) {
	return time.UnixMicro(int64(score)).UTC(), score >= earliestTime && logEntry().MatchString(member)
}

// A Rule is a field of a hash of rules that holds a state. Either Bucket or Counter is set.
type Rule struct {
	Name    string
	Sibling bool // The field with the rule's own name belonged to another period or algorithm.
	Bucket  *Bucket
	Counter *Counter
}

// ParseRule reads a field of a hash of rules. A rule's name may contain a ~, so a field is a sibling only
// if it ends in the period of its own state.
func ParseRule(field, value string) (r Rule, ok bool) {
	var suffix string
	if state, isBucket := strings.CutPrefix(value, "b"); isBucket {
		r.Bucket = new(Bucket)
		if *r.Bucket, ok = ParseBucket(state); ok && r.Bucket.Per > 0 {
			suffix = bucketDigit + periodTag(r.Bucket.Per)
		}
	} else {
		r.Counter = new(Counter)
		if *r.Counter, ok = ParseCounter(value); ok && r.Counter.Kind != Untagged {
			suffix = strings.Fields(value)[3][len("00"):]
		}
	}
	r.Name = field
	if suffix != "" {
		r.Name, r.Sibling = strings.CutSuffix(field, "~"+suffix)
	}
	return r, ok
}

// ReservedField returns the field that lists the reserved windows of the fixed rule in the given field.
func ReservedField(field string) string { return field + "~reserved" }

// IsReservedList reports whether a field of a hash of rules lists reserved windows.
func IsReservedList(field, value string) bool {
	return strings.HasSuffix(field, ReservedField("")) && reservedList().MatchString(value)
}

// Windows returns the events of each window that a Counter of the kind Fixed knows, by its start in
// microseconds. The list is the value of its ReservedField, if there is one.
func (c Counter) Windows(list string) map[int64]int64 {
	events, latest := map[int64]int64{}, c.Start.UnixMicro()
	if words := strings.Fields(list); len(words) > 2 && decimal(words[0]) == latest { // Otherwise the list is stale.
		for _, word := range words[2:] {
			start, count, _ := strings.Cut(word, ":")
			events[decimal(start)] = decimal(count)
		}
	}
	events[latest], events[latest-c.Per.Microseconds()] = c.Events, c.Last
	return events
}

// decimal returns the number that a pattern has matched, or 0 for no digits.
func decimal(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}

// parseOctal is the inverse of octal. It limits the number to 54 bits, more than any limit has.
func parseOctal(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 8, 55)
	return n
}
