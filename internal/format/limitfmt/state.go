package limitfmt

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"
)

// The scripts of redisstore write the values that this file reads, and describe each one in a comment.

// MaxState is an upper bound on the length of a state.
const MaxState = 256

// earliestTime separates times from counts in untagged states. In microseconds, it is in the year 1973.
const earliestTime = 1e14

// A Bucket is the state of a token bucket.
type Bucket struct {
	Full time.Time // when the bucket will be full

	// The limit under which tokens were last taken. These fields are zero for an untagged state.
	Per          time.Duration
	Events, Size int64

	perMicro int64 // units of debt per microsecond
	rest     int64 // units of debt beyond Full
}

// A Counter is the state of a sliding counter, an anchored window, or a rule with fixed windows.
type Counter struct {
	Kind         CounterKind
	Per          time.Duration // length of a window; 0 for the kinds Untagged and Calendar
	Start        time.Time     // start of the window; in the future after a reservation
	Events, Last int64         // events in that window and in the previous one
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

// ParseBucket reads the state of a token bucket. For the field of a rule, use ParseRule.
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

// At returns how many tokens the bucket lacks at the time now, and when the next token is available.
// After an overdraft or a reservation, it can lack more than its size. The state must have a tag.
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

// ParseCount reads the counter of a fixed window that expires at the given time. It rejects an untagged
// bucket, which is also one number: a time before the key's expiry.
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
	Sibling bool // whether the field is a sibling, because another period or algorithm had the rule's own field
	Bucket  *Bucket
	Counter *Counter
}

// ParseRule reads a field of a hash of rules. A rule's name may contain a ~, so a field is a sibling only
// if it ends in the period of its own state.
func ParseRule(field, value string) (r Rule, ok bool) {
	var suffix string
	if state, isBucket := strings.CutPrefix(value, "b"); isBucket {
		r.Bucket = new(Bucket)
		*r.Bucket, ok = ParseBucket(state)
		if ok && r.Bucket.Per > 0 {
			suffix = bucketDigit + periodTag(r.Bucket.Per)
		}
	} else {
		r.Counter = new(Counter)
		*r.Counter, ok = ParseCounter(value)
		if ok && r.Counter.Kind != Untagged {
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
