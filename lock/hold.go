package lock

import (
	"context"
	"fmt"
	"time"
)

// A hold is a call that wants a lock, and then the lease it has acquired.
type hold struct {
	lease  Lease // what the caller gets; it refers to the hold
	claim  *claim
	ctx    context.Context // of the call
	secret string          // the token; commands get a pointer to it, so that hooks do not log it
	called time.Time
	waiter *waiter // while it waits; guarded by the Locker's mutex

	releasing turn // of Release and complete
	waited    bool
	released  bool // Redis has confirmed it; guarded by releasing
	unsure    bool // a release may have been executed; guarded by releasing

	ending               // its mutex guards the following fields
	since    time.Time   // from when TTL and MaxHold count
	began    time.Time   // when the call returned the lease; zero before
	expires  time.Time   // when the lock expires in Redis, at the earliest
	validTo  time.Time   // when the holder must stop
	timer    *time.Timer // nil at first, see Locker.tick
	failure  error       // why the latest renewal or Extend failed
	fenceNow int64
}

// A turn is a mutex for a whole round trip. Unlike with a sync.Mutex, the time in a bubble of package
// synctest continues while a goroutine waits for it.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// newHold returns a hold for a call that wants the lock. The Locker knows its token from before the
// first request, so that it can release a lock that no caller got. It reports whether others of this
// process wait, or did a moment ago.
func (l *Locker) newHold(ctx context.Context, c *claim) (h *hold, contended bool) {
	h = &hold{claim: c, ctx: ctx, secret: l.newToken(), called: time.Now(), releasing: make(turn, 1)}
	h.lease.holding = h
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing.Err() != nil {
		h.finish(ErrClosed)
		return h, false
	}
	l.holds[h.secret] = h
	l.listen()
	if !l.ticking {
		l.ticking = true
		time.AfterFunc(l.tickTime, l.tick)
	}
	return h, l.queues[c.key()] != nil
}

// forget removes a hold that has ended.
func (l *Locker) forget(h *hold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.holds, h.secret)
}

// end ends the hold. It returns true if that ends a lease.
func (h *hold) end(reason error) bool {
	if !h.finish(reason) {
		return false
	}
	h.mu.Lock()
	if h.timer != nil {
		h.timer.Stop()
	}
	leased := !h.began.IsZero()
	h.mu.Unlock()
	return leased
}

// lose ends the hold because the lock was lost.
func (h *hold) lose(how string) {
	h.mu.Lock()
	failure := h.failure
	if now := time.Now(); !hasPassed(h.validTo, now) {
		h.expires = now // Redis does not have the lock any more
	}
	h.mu.Unlock()
	reason := fmt.Errorf("%w: %s", ErrLost, how)
	if failure != nil {
		reason = fmt.Errorf("%w: the latest renewal failed: %w", reason, failure)
	}
	if h.end(reason) {
		h.report(Event{Kind: Lost, Err: reason})
	}
	h.atExpiry(func() {
		h.claim.locker.forget(h)
		if failure != nil { // it may have been executed, and then the lock would remain held
			h.claim.dismissLater(h.ctx, true, &h.secret)
		}
	})
}

// atExpiry calls fn when the lock expires. Until then, the work under a lost lease has time to stop.
func (h *hold) atExpiry(fn func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	time.AfterFunc(time.Until(h.expires), fn)
}

// isLeased reports whether a caller has the lease.
func (h *hold) isLeased() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.began.IsZero() && h.reason == nil
}

// held reports whether the lock is held according to the local clock.
func (h *hold) held() bool { return h.heldAt(time.Now()) }

func (h *hold) heldAt(now time.Time) bool {
	h.mu.Lock()
	over, expired := h.reason != nil, hasPassed(h.validTo, now)
	h.mu.Unlock()
	if !over && expired { // and the timer is late
		h.lose("it expired")
	}
	return !over && !expired
}

// hasPassed also checks the wall clock, because the monotonic clock stops while the machine is
// suspended.
func hasPassed(t, now time.Time) bool {
	return !now.Before(t) || now.UnixNano() >= t.UnixNano()
}

// whyEnded returns the error for a call that needs the lease.
func (h *hold) whyEnded() error {
	if reason := h.ended(); reason != context.Canceled {
		return reason
	}
	return ErrLost // it was released
}

func (h *hold) fence(ctx context.Context) (int64, error) {
	if h.claim.kind != mutex {
		return 0, errNoFence
	}
	h.mu.Lock()
	fence := h.fenceNow
	h.mu.Unlock()
	if fence > 0 {
		return fence, nil
	}
	if !h.held() {
		return 0, h.claim.failed("fence", h.whyEnded())
	}
	fence, err := h.claim.fence(ctx, &h.secret)
	if err != nil {
		return 0, h.claim.failed("fence", err)
	}
	if fence == 0 {
		h.lose("another holder has it, or it was deleted")
		return 0, h.claim.failed("fence", h.whyEnded())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fenceNow == 0 { // otherwise two calls have asked at once
		h.fenceNow = fence
	}
	return h.fenceNow, nil
}

func (h *hold) deadline() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.validTo
}

func (h *hold) name() string  { return h.claim.name }
func (h *hold) id() string    { return leaseID(h.secret) }
func (h *hold) token() string { return h.secret }

// blocks reports whether a caller with the claim c may have to wait for this hold. A reader does if a
// writer waits between them. One that wants another permit of a semaphore may get that of another
// holder.
func (h *hold) blocks(c *claim) bool {
	return c.locker == h.claim.locker && c.key() == h.claim.key() && h.held() &&
		!(c.kind == permit && h.claim.kind == permit && c.permits > 1)
}
