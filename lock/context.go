package lock

import (
	"context"
	"slices"
	"sync"
)

// An ending records why a lease has ended, and cancels its contexts.
type ending struct {
	mu       sync.Mutex
	reason   error // the cause of the contexts; nil while the lease lasts
	contexts []*leaseContext
}

// finish ends the lease. It reports false if it has ended before.
func (e *ending) finish(reason error) bool {
	e.mu.Lock()
	if e.reason != nil {
		e.mu.Unlock()
		return false
	}
	e.finishAndUnlock(reason)
	return true
}

// finishAndUnlock records the reason, unlocks e.mu and then cancels the contexts.
func (e *ending) finishAndUnlock(reason error) {
	e.reason = reason
	contexts := e.contexts
	e.contexts = nil
	e.mu.Unlock()
	for _, c := range contexts {
		c.cancel(reason)
	}
}

// ended returns why the lease has ended, or nil.
func (e *ending) ended() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.reason
}

// newContext returns a copy of parent that ends with the lease.
func (e *ending) newContext(parent context.Context, lease leaseImpl) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	c := &leaseContext{ctx, lease, cancel}
	e.mu.Lock()
	if reason := e.reason; reason != nil {
		e.mu.Unlock() // cancel calls methods of parent, which may belong to the same lease
		cancel(reason)
		return c
	}
	defer e.mu.Unlock()
	if len(e.contexts) == cap(e.contexts) { // drop the ones whose parents have ended
		e.contexts = slices.DeleteFunc(e.contexts, func(c *leaseContext) bool { return c.Context.Err() != nil })
	}
	e.contexts = append(e.contexts, c)
	return c
}

// A leaseContext is a context that ends with a lease. Done and Err also check the clock, because timers
// fire late after the process was paused.
type leaseContext struct {
	context.Context
	lease  leaseImpl
	cancel context.CancelCauseFunc
}

func (c *leaseContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *leaseContext) Err() error {
	c.check()
	return c.Context.Err()
}

func (c *leaseContext) check() {
	if !c.lease.held() {
		c.cancel(c.lease.ended())
	}
}

// leaseKey is the context key for which a leaseContext returns itself.
type leaseKey struct{}

func (c *leaseContext) Value(key any) any {
	if key == (leaseKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// isHeldBy reports whether ctx derives from a lease that would block a call for s.
func (s *lockSpec) isHeldBy(ctx context.Context) bool {
	for {
		outer, ok := ctx.Value(leaseKey{}).(*leaseContext)
		if !ok {
			return false
		}
		if outer.lease.blocks(s) {
			return true
		}
		ctx = outer.Context
	}
}
