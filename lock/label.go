package lock

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
)

const (
	maxLabel     = 1024             // bytes
	labelRefresh = 10 * time.Second // time between writes, which restore a label that Redis has lost
	labelRetry   = time.Second      // delay after a failed write
	labelTimeout = 500 * time.Millisecond
	maxLabelTTL  = 24 * time.Hour // longest TTL of a label
)

// defaultLabel returns the host name and the process ID.
var defaultLabel = sync.OnceValue(func() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("%s:%d", cmp.Or(host, "unknown"), os.Getpid())
})

// A labelState is what a Locker knows of its label in Redis. The label is written in the background,
// so that a free lock stays one command. It is guarded by the Locker's mutex.
type labelState struct {
	busy   bool      // whether a request is in flight
	stored bool      // whether the key may exist
	covers time.Time // time until which the latest write keeps the label
	due    time.Time // when to write again
}

// keepLabelLocked keeps the label for longer than a lease that expires at the given time. So the label of a
// process that has frozen or crashed remains for as long as its locks do.
func (l *Locker) keepLabelLocked(expires time.Time) {
	now := time.Now()
	if !expires.After(now) || l.label.busy || (now.Before(l.label.due) && expires.Before(l.label.covers)) {
		return
	}
	l.label = labelState{busy: true, stored: true, covers: expires.Add(labelRefresh), due: now.Add(labelRefresh)}
	ttl := min(l.label.covers.Sub(now), maxLabelTTL)
	l.run(func() {
		err := l.setLabel(ttl)
		if err != nil {
			l.warn(l.closing, "lock: the label was not stored, so Status may lack it", err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.label.busy = false
		if err != nil {
			l.label.due = time.Now().Add(labelRetry)
		}
	})
}

// dropLabel deletes the label of a Locker that holds nothing. If that fails, the label expires.
func (l *Locker) dropLabel() {
	l.mu.Lock()
	if !l.label.stored || l.label.busy || l.sweeps > 0 {
		l.mu.Unlock()
		return
	}
	l.label = labelState{busy: true}
	l.mu.Unlock()
	_ = l.deleteLabel()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.label.busy = false
}

// labelOf returns the label of the Locker that has made a token, or "" if it is unknown.
func (l *Locker) labelOf(ctx context.Context, token string) string {
	id, ok := lockfmt.LockerID(token)
	switch {
	case !ok: // Another library holds the lock.
		return ""
	case id == l.shortID():
		return l.opts.Label
	}
	label, _ := command(ctx, l.background, "get", lockfmt.LabelKey(l.opts.Prefix, id))
	return label
}
