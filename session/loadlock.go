package session

import (
	"context"
	"slices"
	"sync"
)

// A request holds a loadLock while it loads its session. During the load, an Observer, a log handler or a
// go-redis hook may call Get, which needs such a lock too. Waiting for it would deadlock in two cases:
//
//   - Get is for the Manager whose load made the call.
//   - Get is for a second Manager, whose own load is waiting in the same way for the first.
//
// Both are cycles in the graph of which load waits for which, and Get returns an error instead of closing
// a cycle. In every other case it waits.

// A loadLock is the mutex of one request's state for one Manager, and a node of the wait graph.
type loadLock struct {
	sync.Mutex
	waitsFor []*loadLock // the locks that the current load is waiting for; guarded by waitGraph
}

// waitGraph guards the edges of all loadLocks. Only a Get that is called by a load and has to wait takes it.
var waitGraph sync.Mutex

// lockUnlessDeadlock locks l and returns true, unless that would deadlock a load that ctx belongs to.
func (l *loadLock) lockUnlessDeadlock(ctx context.Context) bool {
	held := heldLocks(ctx)
	if len(held) == 0 {
		l.Lock()
		return true
	}
	canWait := l.addWaiters(held)
	if !canWait {
		return false
	}
	l.Lock()
	l.removeWaiters(held)
	return true
}

// addWaiters records that the loads which hold the given locks wait for l. It returns false, and records
// nothing, if that would close a cycle.
func (l *loadLock) addWaiters(held []*loadLock) bool {
	waitGraph.Lock()
	defer waitGraph.Unlock()
	if l.reaches(held) {
		return false
	}
	for _, h := range held {
		h.waitsFor = append(h.waitsFor, l)
	}
	return true
}

func (l *loadLock) removeWaiters(held []*loadLock) {
	waitGraph.Lock()
	defer waitGraph.Unlock()
	for _, h := range held {
		i := slices.Index(h.waitsFor, l)
		h.waitsFor = slices.Delete(h.waitsFor, i, i+1)
	}
}

// reaches reports whether l is one of the targets or waits for one, directly or through other locks.
func (l *loadLock) reaches(targets []*loadLock) bool {
	return slices.Contains(targets, l) ||
		slices.ContainsFunc(l.waitsFor, func(next *loadLock) bool { return next.reaches(targets) })
}

// A loadContext is the context of a load. It tells a nested Get which lock the load holds.
type loadContext struct {
	context.Context
	lock *loadLock
}

type loadContextKey struct{}

// Value returns c itself for loadContextKey.
func (c *loadContext) Value(key any) any {
	if key == (loadContextKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// String returns a name, so that package fmt does not print the request and its cookie.
func (c *loadContext) String() string { return "session.Get" }

// heldLocks returns the locks of the loads that ctx belongs to. There are several if an Observer of one
// Manager has started the load of another.
func heldLocks(ctx context.Context) (held []*loadLock) {
	for {
		load, ok := ctx.Value(loadContextKey{}).(*loadContext)
		if !ok {
			return held
		}
		held, ctx = append(held, load.lock), load.Context
	}
}
