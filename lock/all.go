package lock

import (
	"context"
	"fmt"
)

// All returns an AcquireFunc that acquires all of the mutexes, or none. It always acquires
// them in the same order, so that two callers cannot deadlock. If one lock is lost while it
// waits for another, it starts over. Each lock has its full TTL when the call returns.
//
// The lease is lost as soon as one of its locks is, and has no fencing token.
// [Options.MaxHold] counts for each lock from its own acquisition. A mutex that is given
// twice is acquired once, with the longer TTL.
func All(mutexes ...*Mutex) AcquireFunc {
	return func(ctx context.Context) (*Lease, error) {
		mutexes, err := distinct(mutexes)
		if err != nil {
			return nil, err
		}
		for i := 1; i < len(mutexes); i++ {
			if mutexes[i-1].spec.key() == mutexes[i].spec.key() {
				key := truncate(mutexes[i].spec.key(), maxQuotedName)
				return nil, fmt.Errorf("lock: two mutexes of different Lockers have the key %q", key)
			}
		}
		g, waited := newGroup(ctx, mutexes, len(mutexes)), false
		heldDuringWait := 0 // number of locks that lost part of their TTL during a later wait
		for i, m := range mutexes {
			lease, err := m.Lock(ctx)
			if err != nil {
				g.abandon(ctx)
				return nil, err
			}
			if lease.impl.(*acquisition).everWaited {
				waited, heldDuringWait = true, i
			}
			g.add(i, lease)
		}
		err = g.restoreTTLs(ctx, heldDuringWait)
		if err != nil && g.held() {
			g.abandon(ctx)
			return nil, err
		}
		if !g.held() { // one was lost while the others were acquired
			g.abandon(ctx)
			if waited && ctx.Err() == nil {
				return All(mutexes...)(ctx)
			}
			return nil, &opError{"acquire", g.name(), g.ended()}
		}
		return &g.lease, nil
	}
}

// restoreTTLs extends the first n parts to their full TTLs.
func (g *group) restoreTTLs(ctx context.Context, n int) error {
	for i, part := range g.leases()[:n] {
		s := &g.mutexes[i].spec
		if err := part.Extend(ctx, s.ttl); err != nil {
			if ctx.Err() != nil {
				return s.failed("acquire", gaveUp(ctx))
			}
			return err
		}
	}
	return nil
}
