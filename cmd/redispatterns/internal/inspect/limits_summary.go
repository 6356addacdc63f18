package inspect

import (
	"fmt"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
)

// This file puts the states of rate limits into words. A summary says only what the state records.

func windowState(label string, events int64) LimitState {
	return LimitState{Algorithm: "fixed window", Used: &events, Summary: fmt.Sprintf("%s in the window %s", eventsText(events), label)}
}

func logState(events int64, first, last time.Time) LimitState {
	summary := fmt.Sprintf("%s from %s to %s; each counts for one period", eventsText(events), limitTime(first), limitTime(last))
	return LimitState{Algorithm: "sliding window", Used: &events, Summary: summary}
}

func bucketState(b limitfmt.Bucket, now time.Time) LimitState {
	s := LimitState{Algorithm: "token bucket"}
	if b.Per == 0 {
		s.Summary = fmt.Sprintf("full at %s; its limit is not recorded", limitTime(b.Full))
		return s
	}
	s.Limit = fmt.Sprintf("%d/%s", b.Events, periodText(b.Per))
	if b.Size != b.Events {
		s.Limit += fmt.Sprintf(" burst %d", b.Size)
	}
	used, next := b.At(now)
	fits := "now"
	if next.After(now) {
		fits = "in " + periodText((next.Sub(now) + time.Millisecond - 1).Truncate(time.Millisecond))
	}
	s.Used, s.NextEvent = &used, next
	s.Summary = fmt.Sprintf("%d of %d tokens used under the limit %s; the next event fits %s", used, b.Size, s.Limit, fits)
	return s
}

// counterState describes a counter. Only a fixed rule can have a list of reserved windows.
func counterState(c limitfmt.Counter, list string, now time.Time) LimitState {
	switch c.Kind {
	case limitfmt.Sliding:
		return slidingState(c, now)
	case limitfmt.Fixed:
		return fixedRuleState(c, list, now)
	case limitfmt.Anchored:
		return anchoredState(c, now)
	}
	s := LimitState{Algorithm: "calendar window", Used: &c.Events}
	s.Summary = fmt.Sprintf("%s in the window from %s", eventsText(c.Events), limitTime(c.Start))
	if c.Last > 0 {
		s.Summary += fmt.Sprintf(" and %d in the one before", c.Last)
	}
	if c.Kind == limitfmt.Untagged {
		s.Algorithm = "counter"
	}
	s.Summary += "; its period is not recorded"
	return s
}

func slidingState(c limitfmt.Counter, now time.Time) LimitState {
	if !now.Before(c.Start.Add(c.Per)) { // A later window has begun, and has no events yet.
		start, last := windowStart(now, c.Per), c.Events
		if start.After(c.Start.Add(c.Per)) {
			last = 0
		}
		c.Start, c.Events, c.Last = start, 0, last
	}
	covered := min(c.Start.Add(c.Per).Sub(now), c.Per)
	used := c.Events + int64(float64(c.Last)*float64(covered.Microseconds())/float64(c.Per.Microseconds()))
	summary := fmt.Sprintf("about %s in the last %s: %d in the window from %s, and a share of the %d in the one before",
		eventsText(used), periodText(c.Per), c.Events, limitTime(c.Start), c.Last)
	if c.Start.After(now) {
		summary = fmt.Sprintf("%s reserved in the window of %s from %s, and %d in the one before",
			eventsText(c.Events), periodText(c.Per), limitTime(c.Start), c.Last)
	}
	return LimitState{Algorithm: "sliding counter", Used: &used, Summary: summary}
}

func fixedRuleState(c limitfmt.Counter, list string, now time.Time) LimitState {
	current := windowStart(now, c.Per)
	var used, reserved int64
	for start, events := range c.Windows(list) {
		if start == current.UnixMicro() {
			used = events
		} else if start > current.UnixMicro() {
			reserved += events
		}
	}
	summary := fmt.Sprintf("%s in the window of %s from %s", eventsText(used), periodText(c.Per), limitTime(current))
	if reserved > 0 {
		summary += fmt.Sprintf(", and %d reserved in later ones", reserved)
	}
	return LimitState{Algorithm: "fixed window", Used: &used, Summary: summary}
}

func anchoredState(c limitfmt.Counter, now time.Time) LimitState {
	s := LimitState{Algorithm: "anchored window", Used: new(int64), Summary: "no window is running"}
	if c.Events > 0 && now.Before(c.Start.Add(c.Per)) {
		s.Used, s.Summary = &c.Events, fmt.Sprintf("%s in the window of %s from %s", eventsText(c.Events), periodText(c.Per), limitTime(c.Start))
	}
	return s
}

// windowStart returns the start of the window that contains t. Windows count from the Unix epoch, unlike
// Time.Truncate.
func windowStart(t time.Time, per time.Duration) time.Time {
	return time.UnixMicro(t.UnixMicro() - t.UnixMicro()%per.Microseconds()).UTC()
}

func eventsText(n int64) string {
	if n == 1 {
		return "1 event"
	}
	return fmt.Sprintf("%d events", n)
}

// periodText writes a duration without trailing zero units: "1h" instead of "1h0m0s".
func periodText(d time.Duration) string {
	text := d.String()
	if d >= time.Minute && d%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if d >= time.Hour && d%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func limitTime(t time.Time) string { return t.Format("2006-01-02T15:04:05.999Z07:00") }
