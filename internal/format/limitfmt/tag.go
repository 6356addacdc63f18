package limitfmt

import (
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"time"
)

// A stored state carries a tag of the limit under which it was counted, so that two limits on one key
// never read each other's counts. A tag consists of digits. Code from before tags were introduced
// reads it as a number that hardly affects its result, so old and new releases can share a key.

// The first digit of a tag names the algorithm.
const (
	bucketDigit   = "0"
	slidingDigit  = "1"
	fixedDigit    = "2"
	calendarDigit = "3"
	anchoredDigit = "4"
)

// endOfField follows each number in the tag of a bucket. The numbers are octal, so they have no 9.
const endOfField = "9"

// BucketTag returns the tag of a token bucket. It lists the period, the events, the burst unless that
// equals the events, and the units per microsecond beyond the first. "3/s burst 8" with 3 units per
// microsecond is 01693910929:
//
//	0    a bucket
//	16 9 the period: 1 and 6 zeros, in microseconds
//	3 9  the events
//	10 9 the burst, 8 in octal
//	2 9  1 + 2 units per microsecond
func BucketTag(per time.Duration, events, burst int, perMicro int64) string {
	if burst == events {
		burst = 0
	}
	fields := []string{periodTag(per), octal(int64(events)), octal(int64(burst)), octal(perMicro - 1)}
	return bucketDigit + strings.Join(fields, endOfField) + endOfField
}

// SlidingTag returns the tag of a sliding counter. For a minute it is 167: the digit 1, and the period
// as 6 and 7 zeros.
func SlidingTag(per time.Duration) string { return slidingDigit + periodTag(per) }

// FixedTag returns the tag of a rule with a fixed window.
func FixedTag(per time.Duration) string { return fixedDigit + periodTag(per) }

// AnchoredTag returns the tag of an anchored window.
func AnchoredTag(per time.Duration) string { return anchoredDigit + periodTag(per) }

// CalendarTag returns the tag of a rule with calendar windows. It has only a checksum of the schedule.
func CalendarTag(schedule string) string {
	return calendarDigit + strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(schedule))), 10)
}

// LogTag returns up to five digits for the period of a sliding window. The modulus is prime, so any two
// periods of fewer than 99991 milliseconds, seconds, minutes or hours have different tags.
func LogTag(per time.Duration) int64 { return per.Microseconds() % 99991 }

// periodTag writes a period in few digits, none of which is a 9: its microseconds without up to eight
// decimal zeros, in octal, and then the number of those zeros.
func periodTag(per time.Duration) string {
	digits, zeros := per.Microseconds(), 0
	for ; zeros < 8 && digits%10 == 0; zeros++ {
		digits /= 10
	}
	return octal(digits) + strconv.Itoa(zeros)
}

// parsePeriodTag is the inverse of periodTag. It returns 0 for any other text.
func parsePeriodTag(tag string) time.Duration {
	if len(tag) < 2 {
		return 0
	}
	digits, err := strconv.ParseInt(tag[:len(tag)-1], 8, 64)
	unit := time.Duration(math.Pow10(int(tag[len(tag)-1]-'0'))) * time.Microsecond
	if err != nil || digits > int64(math.MaxInt64/unit) {
		return 0
	}
	return time.Duration(digits) * unit
}

// octal returns n in base 8, or nothing for 0.
func octal(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 8)
}
