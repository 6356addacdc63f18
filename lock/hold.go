package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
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

// begin makes a lease of a hold that has just acquired the lock.
func (h *hold) begin() error {
	if h.ctx.Err() != nil {
		return endOf(h.ctx)
	}
	now := time.Now()
	if !h.heldAt(now) {
		return h.ended()
	}
	if h.claim.locker.opts.Replicas > 0 {
		if err := h.replicate(); err != nil {
			return err
		}
		now = time.Now()
	}
	h.report(Event{Kind: Acquired, Waited: now.Sub(h.called)})
	h.mu.Lock()
	if h.waited { // since is when a poll was sent, up to a second before the lock was free
		h.since = now
	}
	lost := h.reason
	if lost == nil {
		h.began = now
	}
	h.mu.Unlock()
	if errors.Is(lost, ErrLost) { // before the acquisition was reported
		h.report(Event{Kind: Lost, Err: lost})
	}
	return nil
}

// abandon ends a hold that has not acquired the lock, or must not keep it. In the second case, err
// does not tell what Redis has done, because it may contain the cause of a context.
func (h *hold) abandon(err error, acquired bool) {
	h.end(err)
	h.claim.locker.forget(h)
	refused := errors.Is(err, ErrNotAcquired)
	if err != errDone && (acquired || h.waited || !refused && !rediscall.IsUnsent(err)) {
		h.claim.dismissLater(h.ctx, !refused, &h.secret)
	}
}

// notAcquired reports that a call ends without the lock, and returns the error for the caller.
func (h *hold) notAcquired(err error) error {
	err = h.claim.failed("acquire", err)
	switch {
	case errors.Is(err, ErrNotAcquired):
		h.report(Event{Kind: NotAcquired, Waited: time.Since(h.called), Err: err})
	case !errors.Is(err, errDone):
		h.report(Event{Kind: Failed, Err: err})
	}
	return err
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

func (h *hold) release(ctx context.Context) error {
	began := time.Now()
	h.heldAt(began) // ends it if it has expired
	h.end(context.Canceled)
	defer h.claim.locker.forget(h) // not earlier, or a late message could release the lock first
	h.releasing.Lock()
	defer h.releasing.Unlock()
	if lost := h.ended(); errors.Is(lost, ErrLost) {
		return h.claim.failed("release", lost)
	}
	if h.released {
		return nil
	}
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	release := releaseNoRetry
	if h.unsure {
		release = releaseScript
	}
	held, err := h.claim.release(ctx, release, &h.secret)
	if rediscall.IsUnknown(err) {
		// Then it is normal that the lock is not held any more. If the server hangs, the time of this
		// call is over.
		h.unsure = true
		if ctx.Err() == nil && time.Since(began) < h.claim.locker.callTime/2 {
			held, err = h.claim.release(ctx, releaseScript, &h.secret)
		}
	}
	switch {
	case err != nil:
		if ctx.Err() != nil {
			h.unsure = true
			h.claim.dismissLater(ctx, false, &h.secret)
		}
		err = h.claim.failed("release", err)
		h.report(Event{Kind: Failed, Err: err})
		return err
	case !held && !h.unsure:
		h.wasLost()
		return h.claim.failed("release", ErrLost)
	}
	h.released = true
	h.report(Event{Kind: Released})
	return nil
}

// wasLost records that Redis did not have the lock any more when the holder ended the lease.
func (h *hold) wasLost() {
	h.mu.Lock()
	h.reason = ErrLost
	h.mu.Unlock()
	h.report(Event{Kind: Lost, Err: ErrLost})
}

func (h *hold) extend(ctx context.Context, ttl time.Duration) error {
	if !h.held() {
		return h.claim.failed("extend", h.whyEnded())
	}
	sent := time.Now()
	held, err := h.claim.extend(ctx, &h.secret, ttl)
	if err == nil {
		err = h.extended(sent, ttl, held)
	} else {
		h.notExtended(err)
	}
	if err != nil {
		return h.claim.failed("extend", err)
	}
	return nil
}

// extended applies the reply to a request that was to make the lease last for ttl.
func (h *hold) extended(sent time.Time, ttl time.Duration, held bool) error {
	if !held {
		if len(h.releasing) == 0 { // otherwise complete finds out itself
			h.lose("another holder has it, or it was deleted")
		}
		return h.whyEnded()
	}
	if h.held() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.prolong(sent, ttl)
		return nil
	}
	if errors.Is(h.ended(), ErrLost) { // the request was late, and the lock would remain held
		h.atExpiry(func() { h.claim.dismissLater(h.ctx, false, &h.secret) })
	}
	return h.whyEnded()
}

// notExtended records why a lease could not be extended. It reports whether the lease still lasts.
func (h *hold) notExtended(err error) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = err
	return h.reason == nil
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
