package lock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A phase is a stage in the life of an acquisition.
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

// An acquisition is a call that wants a lock, and then the lease it has acquired.
//
// A lease counts from before its request was sent, and a local timer ends its contexts before the lock
// is free in Redis. So the holder is told to stop even if Redis cannot be reached.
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
// The lock order is acquisition.releasing, Locker.mu, acquisition.mu. Only the first is held during a round trip.
// The other two are never held while calling Options.Observe or asking a caller's context, which may
// be that of a lease and then takes them itself.
type acquisition struct {
	lease      Lease // The caller gets a pointer to it, and it refers back to the acquisition.
	spec       *lockSpec
	ctx        context.Context  // It is the context of the call, and limits only the wait.
	secret     rediscall.Secret // Commands get a pointer to this token, which needs no allocation.
	called     time.Time
	waited     bool // The call has joined the queue. Only its goroutine writes this.
	everWaited bool // The call has waited, with this acquisition or an earlier one that missed its turn.

	releasing turn // It serializes release and complete.
	unsure    bool // A release may have been executed. This is guarded by releasing.

	ending   // Its mutex guards the following fields.
	phase    phase
	since    time.Time   // MaxHold counts from this time.
	began    time.Time   // Event.Held counts from this time.
	expires  time.Time   // The lock expires in Redis no earlier than this.
	validTo  time.Time   // The holder must stop at this time, shortly before expires.
	timer    *time.Timer // It is nil until Locker.tick starts it, because most leases end sooner.
	failure  error       // It says why the latest renewal or Extend failed.
	fenceNow int64       // It is 0 until Fence has been called.

	tokenShared      bool // the application has called Lease.Token
	mayMissTransfer  bool // the token was shared while no message could arrive
	expiredUnwatched bool // the expiry was reported as Released; see reportLateRelease
}

// A turn is a mutex for a whole round trip. Unlike with a sync.Mutex, the time in a bubble of package
// synctest continues while a goroutine waits for it.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// newAcquisition returns an acquisition for a call that wants the lock. The Locker knows its token from before the
// first request, so that it can release a lock that no caller got. It reports whether others of this
// process wait, or did a moment ago.
func (l *Locker) newAcquisition(ctx context.Context, s *lockSpec) (a *acquisition, contended bool) {
	token := rediscall.Secret(l.newToken())
	a = &acquisition{spec: s, ctx: ctx, secret: token, called: time.Now(), releasing: make(turn, 1)}
	a.lease.impl = a
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing.Err() != nil {
		a.end(phaseClosed, ErrClosed)
		return a, false
	}
	l.acquisitions[a.token()] = a
	l.listen()
	if !l.ticking {
		l.ticking = true
		time.AfterFunc(l.tickTime, l.tick)
	}
	return a, l.queues[s.key()] != nil
}

// untrack removes an acquisition that has ended. From then on, a message that names its token as a
// holder makes the Locker release the lock.
func (l *Locker) untrack(a *acquisition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.acquisitions, a.token())
}

// end moves a live acquisition to the given phase, and cancels its contexts with the reason. It reports
// whether that ends a lease. An acquisition that has already ended stays as it is.
func (a *acquisition) end(to phase, reason error) bool {
	a.mu.Lock()
	from := a.phase
	if !from.isLive() {
		a.mu.Unlock()
		return false
	}
	a.phase = to
	if a.timer != nil {
		a.timer.Stop()
	}
	a.finishAndUnlock(reason)
	return from.isLeased()
}

// advance moves the acquisition to the given phase if it is in one of the phases from. It is for the
// transitions that do not end a live acquisition.
func (a *acquisition) advance(to phase, from ...phase) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(from, a.phase) {
		a.phase = to
	}
}

// atExpiry calls fn when the lock expires. Until then, the work under a lost lease has time to stop.
func (a *acquisition) atExpiry(fn func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	time.AfterFunc(time.Until(a.expires), fn)
}

func (a *acquisition) currentPhase() phase {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.phase
}

// held reports whether the lock is held according to the local clock.
func (a *acquisition) held() bool { return a.heldAt(time.Now()) }

func (a *acquisition) heldAt(now time.Time) bool {
	a.mu.Lock()
	over, expired := !a.phase.isLive(), hasPassed(a.validTo, now)
	a.mu.Unlock()
	if !over && expired { // and the timer is late
		a.lose(lossExpired)
	}
	return !over && !expired
}

// hasPassed also checks the wall clock, because the monotonic clock stops while the machine is
// suspended.
func hasPassed(t, now time.Time) bool {
	return !now.Before(t) || now.UnixNano() >= t.UnixNano()
}

// whyEnded returns the error for a call that needs the lease.
func (a *acquisition) whyEnded() error {
	switch a.currentPhase() {
	case phaseReleasing, phaseReleased:
		if !errors.Is(a.ended(), ErrClosed) {
			return ErrLost
		}
	}
	return a.ended()
}

func (a *acquisition) deadline() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.validTo
}

func (a *acquisition) locker() *Locker { return a.spec.locker }
func (a *acquisition) name() string    { return a.spec.name }
func (a *acquisition) id() string      { return lockfmt.LeaseID(a.token()) }
func (a *acquisition) token() string   { return string(a.secret) }

// blocks reports whether a caller that asks for s may have to wait for this acquisition. A reader does
// if a writer waits between them. One that wants another permit of a semaphore may get that of
// another holder.
func (a *acquisition) blocks(s *lockSpec) bool {
	return s.locker == a.spec.locker && s.key() == a.spec.key() && a.held() &&
		!(s.kind == permit && a.spec.kind == permit && s.permits > 1)
}
