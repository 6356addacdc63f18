package memconn

import (
	"sync"
	"sync/atomic"
)

// A Gate breaks the connections that are in use during a simulated outage: subscriptions, blocking
// commands and calls in flight. Idle connections stay intact, because a pool would notice a broken
// one only by failing a call after the outage. The zero value is open, and so is a nil Gate.
type Gate struct {
	shut atomic.Bool

	mu      sync.Mutex // guards readers; taken before a stream's lock
	readers map[*stream]struct{}
}

// SetShut shuts or opens the gate.
func (g *Gate) SetShut(shut bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shut.Store(shut)
	if !shut {
		return
	}
	for s := range g.readers {
		// A reader that has its reply would return the connection to the pool, so it must stay intact.
		s.update(func() { s.closed = s.closed || s.waiting && s.unread.Len() == 0 })
	}
}

// IsShut reports whether the gate is shut.
func (g *Gate) IsShut() bool { return g != nil && g.shut.Load() }

// enter notes that a client reads from s.
func (g *Gate) enter(s *stream) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.readers == nil {
		g.readers = make(map[*stream]struct{})
	}
	g.readers[s] = struct{}{}
}

// leave undoes enter.
func (g *Gate) leave(s *stream) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.readers, s)
}
