package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A phase is a stage in the life of a hold.
type phase uint8

const (
	phaseAcquiring  phase = iota // the call has not returned
	phaseLeased                  // the caller has the lease
	phaseCompleting              // still leased, while a Once records that its work is done
	phaseReleasing               // the holder has ended the lease; Redis has not confirmed that
	phaseReleased                // Redis has confirmed the release
	phaseLost                    // the lease expired, or the lock was taken away
	phaseClosed                  // the Locker was closed; the lock can still be released
	phaseAbandoned               // no caller wants the lock; it is released in the background
)

func (p phase) isLeased() bool { return p == phaseLeased || p == phaseCompleting }
func (p phase) isLive() bool   { return p == phaseAcquiring || p.isLeased() }

// A hold is a call that wants a lock, and then the lease it has acquired.
//
// Its transitions are:
//
//	acquiring          → leased      begin
//	acquiring          → abandoned   abandon, Mutex.Adopt
//	leased             → completing  complete
//	leased, completing → releasing   release, complete
//	any live phase     → lost        lose
//	any live phase     → closed      Locker.Close
//	releasing, closed  → released    release or complete, when Redis confirms
//	releasing, closed  → lost        wasLost, when Redis does not have the token
//	releasing, closed  → abandoned   complete, after an outage
//
// The live phases are acquiring, leased and completing. Only end leaves them, and none is entered again.
//
// The lock order is hold.releasing, Locker.mu, hold.mu. Only the first is held during a round trip.
// The other two are never held while calling Options.Observe or asking a caller's context, which may
// be that of a lease and then takes them itself.
type hold struct {
	lease   Lease // what the caller gets; it refers to the hold
	claim   *claim
	ctx     context.Context  // of the call
	secret  rediscall.Secret // the token; commands get a pointer to it, which needs no allocation
	called  time.Time
	waited  bool    // the call joined the queue; only its goroutine writes this
	delayed bool    // the call waited, with this hold or with an earlier one that missed its turn
	waiter  *waiter // while it waits; guarded by the Locker's mutex

	releasing turn // of Release and complete
	unsure    bool // a release may have been executed; guarded by releasing

	ending   // its mutex guards the following fields
	phase    phase
	since    time.Time   // from when MaxHold counts
	began    time.Time   // from when Event.Held counts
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
	h = &hold{claim: c, ctx: ctx, secret: rediscall.Secret(l.newToken()), called: time.Now(), releasing: make(turn, 1)}
	h.lease.holding = h
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing.Err() != nil {
		h.end(phaseClosed, ErrClosed)
		return h, false
	}
	l.holds[h.token()] = h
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
	delete(l.holds, h.token())
}

// end moves a live hold to the given phase, and cancels its contexts with the reason. It reports
// whether that ends a lease. A hold that has already ended stays as it is.
func (h *hold) end(to phase, reason error) bool {
	h.mu.Lock()
	from := h.phase
	if !from.isLive() {
		h.mu.Unlock()
		return false
	}
	h.phase = to
	if h.timer != nil {
		h.timer.Stop()
	}
	h.finishAndUnlock(reason)
	return from.isLeased()
}

// advance moves the hold to the given phase if it is in one of the phases from. It is for the
// transitions that do not end a live hold.
func (h *hold) advance(to phase, from ...phase) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Contains(from, h.phase) {
		h.phase = to
	}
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
	if h.end(phaseLost, reason) {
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

func (h *hold) currentPhase() phase {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.phase
}

// held reports whether the lock is held according to the local clock.
func (h *hold) held() bool { return h.heldAt(time.Now()) }

func (h *hold) heldAt(now time.Time) bool {
	h.mu.Lock()
	over, expired := !h.phase.isLive(), hasPassed(h.validTo, now)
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
	switch h.currentPhase() {
	case phaseReleasing, phaseReleased:
		if !errors.Is(h.ended(), ErrClosed) {
			return ErrLost
		}
	}
	return h.ended()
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
func (h *hold) id() string    { return leaseID(h.token()) }
func (h *hold) token() string { return string(h.secret) }

// blocks reports whether a caller with the claim c may have to wait for this hold. A reader does if a
// writer waits between them. One that wants another permit of a semaphore may get that of another
// holder.
func (h *hold) blocks(c *claim) bool {
	return c.locker == h.claim.locker && c.key() == h.claim.key() && h.held() &&
		!(c.kind == permit && h.claim.kind == permit && c.permits > 1)
}
