package main

import (
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"
)

// progressInterval is how often the line is written. A scan that ends sooner shows none.
const progressInterval = 250 * time.Millisecond

// A progress is a status line of a terminal that a scan keeps rewriting.
type progress struct {
	w            io.Writer
	began, shown time.Time
	width        int
}

func newProgress(w io.Writer) *progress {
	now := time.Now()
	return &progress{w: w, began: now, shown: now}
}

func (p *progress) show(keys int) {
	if time.Since(p.shown) < progressInterval {
		return
	}
	p.shown = time.Now()
	// The time shows that a scan is alive even if no key matches.
	line := fmt.Sprintf("scanning for %.1fs, %s so far; Ctrl-C stops", time.Since(p.began).Seconds(), count(keys, "matching key"))
	p.width = max(p.width, len(line))
	fmt.Fprintf(p.w, "\r%-*s", p.width, line)
}

func (p *progress) erase() {
	if p.width > 0 {
		fmt.Fprintf(p.w, "\r%s\r", strings.Repeat(" ", p.width))
	}
}

func isTerminal(w io.Writer) bool {
	file, ok := w.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}
