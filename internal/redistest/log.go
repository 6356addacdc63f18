package redistest

import (
	"log"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A Log has the records that slog's default logger has received, as text.
type Log struct {
	mu    sync.Mutex
	lines []string
}

// CaptureLog replaces slog's default logger until the test ends. The test must not be parallel.
func CaptureLog(t testing.TB) *Log {
	captured, before, output, flags := new(Log), slog.Default(), log.Writer(), log.Flags()
	slog.SetDefault(slog.New(slog.NewTextHandler(captured, nil)))
	t.Cleanup(func() {
		slog.SetDefault(before)
		log.SetOutput(output) // SetDefault redirects package log, and does not undo that
		log.SetFlags(flags)
	})
	return captured
}

// Write adds one record.
func (l *Log) Write(record []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, strings.TrimSuffix(string(record), "\n"))
	return len(record), nil
}

// Lines returns the records so far.
func (l *Log) Lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines)
}
