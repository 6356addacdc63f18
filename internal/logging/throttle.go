// Package logging reports failures that no caller sees, without flooding the log during an outage.
package logging

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Interval is the shortest time between two records of a Throttle.
const Interval = 10 * time.Second

// A Throttle writes at most one record per Interval to slog's default logger. The zero value is
// ready for use.
type Throttle struct {
	mu         sync.Mutex
	last       time.Time
	suppressed int
}

// Log writes a record unless the previous one is too recent, and reports whether it did. The
// attribute "suppressed" counts the records that were dropped in between.
func (t *Throttle) Log(ctx context.Context, level slog.Level, msg string, args ...any) bool {
	suppressed, ok := t.admit()
	if !ok {
		return false
	}
	if suppressed > 0 {
		args = append(slices.Clip(args), "suppressed", suppressed)
	}
	slog.Log(ctx, level, msg, args...)
	return true
}

func (t *Throttle) admit() (suppressed int, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.last.IsZero() && time.Since(t.last) < Interval {
		t.suppressed++
		return 0, false
	}
	suppressed = t.suppressed
	t.last, t.suppressed = time.Now(), 0
	return suppressed, true
}
