package ratelimit

import (
	"strings"
	"time"
)

// More returns how long it takes until more than r.Remaining events are allowed.
func (r Result) More() time.Duration { return r.more }

// WindowAt returns when the window of a limit that contains t starts and stops, and how it is
// called in keys.
func WindowAt(limit Limit, t time.Time) (start, stop time.Time, label string) {
	w := windowAt(limit, t)
	return w.start, w.stop, w.label[1:]
}

// Remembered returns how many denials l remembers.
func Remembered(l *Limiter) (n int) {
	for i := range l.denied.parts {
		n += len(l.denied.parts[i].keys)
	}
	return n
}

// Counted returns the Redis key in which an event was counted.
func Counted(r Result) string { return r.event.record.key }

// Lines returns for how many keys l remembers waiters.
func Lines(l *Limiter) int {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	return len(l.queue.lines)
}

// RulesScripts returns the source of the script of NewRules, and the same without its fast path.
func RulesScripts() (whole, general string) {
	return rulesScript.source, strings.Replace(rulesScript.source, link("rulesfast").source, "", 1)
}
