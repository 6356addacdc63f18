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
//	releasing, closed  → lost        lostAtRelease, when Redis does not have the token
//	releasing, closed  → abandoned   complete, after an outage
//
// The live phases are acquiring, leased and completing. Only end leaves them, and none is entered again.
//
// The lock order is acquisition.releasing, Locker.mu, acquisition.mu. Only the first is held during a round trip.
// The other two are never held while calling Options.Observe or asking a caller's context, which may
// be that of a lease and then takes them itself.
type acquisition struct {
	lease      Lease // the caller's handle, which refers back to the acquisition
	spec       *lockSpec
	ctx        context.Context  // the call's context, which limits only the wait
	secret     rediscall.Secret // the token; commands take a pointer to it, which saves an allocation
	called     time.Time        // when the call began
	waited     bool             // whether this acquisition joined the queue; written only by the call's goroutine
	everWaited bool             // like waited, but also for an earlier acquisition of the call that missed its turn

	releasing        chanMutex // serializes release and complete
	releaseMaybeSent bool      // whether Redis may have executed a release; guarded by releasing

	ending     // ending.mu guards the following fields
	phase      phase
	heldSince  time.Time   // start of the time that MaxHold limits
	leaseBegan time.Time   // start of Event.Held
	expires    time.Time   // earliest time at which the lock expires in Redis
	validUntil time.Time   // when the holder must stop, shortly before expires
	timer      *time.Timer // renews or ends the lease; nil until Locker.tick, because most leases end sooner
	renewalErr error       // error of the latest renewal or Extend
	fenceToken int64       // 0 until Fence has been called

	// Redis can keep the lock for longer than the lease lasts; see remainder.go.
	mayLastUntil time.Time // latest expiry that a request has asked for, even one without a reply

	// These decide whether observers see a loss as a transfer; see isTransferLocked.
	tokenShared        bool // whether the application has called Lease.Token
	sharedUnsubscribed bool // whether a transfer may have gone unannounced, because the Locker was not subscribed
	transferPresumed   bool // whether observers saw Released although no message had announced a transfer
}

// A chanMutex is a mutex that may be held during a round trip. Unlike a sync.Mutex, it lets the virtual
// time of package synctest advance while a goroutine waits for it.
type chanMutex chan struct{}

func (m chanMutex) Lock()   { m <- struct{}{} }
func (m chanMutex) Unlock() { <-m }

// newAcquisition returns an acquisition for a call that wants the lock. The Locker tracks its token
// from before the first request, so that it can recognize and release a lock that no caller wants. The
// result contended reports whether other calls of this process are waiting, or were a moment ago.
func (l *Locker) newAcquisition(ctx context.Context, s *lockSpec) (a *acquisition, contended bool) {
	token := rediscall.Secret(l.newToken())
	a = &acquisition{spec: s, ctx: ctx, secret: token, called: time.Now(), releasing: make(chanMutex, 1)}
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
		time.AfterFunc(l.tickInterval, l.tick)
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
	over, expired := !a.phase.isLive(), hasPassed(a.validUntil, now)
	a.mu.Unlock()
	if !over && expired { // the timer is late
		a.lose(lossExpired)
	}
	return !over && !expired
}

// hasPassed also checks the wall clock, because the monotonic clock stops while the machine is
// suspended.
func hasPassed(t, now time.Time) bool {
	return !now.Before(t) || now.UnixNano() >= t.UnixNano()
}

// notHeldError returns the error for a call that needs the lease after it has ended.
func (a *acquisition) notHeldError() error {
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
	return a.validUntil
}

func (a *acquisition) locker() *Locker { return a.spec.locker }
func (a *acquisition) name() string    { return a.spec.name }
func (a *acquisition) id() string      { return lockfmt.LeaseID(a.token()) }
func (a *acquisition) token() string   { return string(a.secret) }

// blocks reports whether a caller that asks for s may have to wait for this acquisition. A second
// reader may, if a writer is waiting between them. A caller that wants a second permit of a semaphore
// does not, because another holder may release one.
func (a *acquisition) blocks(s *lockSpec) bool {
	return s.locker == a.spec.locker && s.key() == a.spec.key() && a.held() &&
		!(s.kind == permit && a.spec.kind == permit && s.permits > 1)
}
