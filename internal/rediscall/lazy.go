package rediscall

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A lazyDeadline is context.WithDeadlineCause with the cause errTimeLimit, built only when somebody
// waits for it or it has ended. Most calls in a batch never need its timer, its channel and its entry
// in the parent. It is safe for concurrent use, because a batch or an abandoned call outlives its caller.
type lazyDeadline struct {
	parent   context.Context
	deadline time.Time // own deadline, which is earlier than that of parent

	ended atomic.Bool // whether end has been called
	built atomic.Bool // whether ctx and cancel are set
	mu    sync.Mutex  // held while they are built

	ctx    context.Context
	cancel context.CancelFunc
}

func (l *lazyDeadline) Deadline() (time.Time, bool) { return l.deadline, true }

func (l *lazyDeadline) Done() <-chan struct{} { return l.build().Done() }

func (l *lazyDeadline) Err() error {
	if l.built.Load() || l.ended.Load() || time.Until(l.deadline) <= 0 {
		return l.build().Err()
	}
	return l.parent.Err()
}

// Value also serves package context, which looks for the real context by a key: for its cause, and to
// attach a child without a goroutine. It calls Err or Done first, so that context exists by then.
func (l *lazyDeadline) Value(key any) any {
	if l.built.Load() {
		return l.ctx.Value(key)
	}
	return l.parent.Value(key)
}

func (l *lazyDeadline) build() context.Context {
	if l.built.Load() {
		return l.ctx
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.built.Load() {
		l.ctx, l.cancel = context.WithDeadlineCause(l.parent, l.deadline, errTimeLimit)
		if l.ended.Load() {
			l.cancel()
		}
		l.built.Store(true)
	}
	return l.ctx
}

// end cancels l. It does nothing if l is nil.
func (l *lazyDeadline) end() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended.Store(true)
	if l.built.Load() {
		l.cancel()
	}
}
