package lock

import (
	"fmt"
	"slices"
	"time"
)

// A loss is the way in which a lease ends if its holder does not release it.
type loss uint8

const (
	lossExpired   loss = iota // the local deadline passed
	lossMissing               // a call of the holder found that Redis no longer has the token
	lossAtRenewal             // a renewal in the background found the same
	lossForced                // a message reported ForceUnlock
	lossByToken               // a message reported Mutex.Release or Mutex.Adopt
)

// lose ends the acquisition with ErrLost, and reports the end of its lease.
func (a *acquisition) lose(how loss) {
	now := time.Now()
	a.mu.Lock()
	failure, reason, isTransfer := a.renewalErr, a.explainLocked(how), a.isTransferLocked(how)
	if isTransfer && how != lossByToken && a.phase.isLeased() {
		a.transferPresumed = true
	}
	if how != lossExpired { // only an expiry can leave the lock in Redis; see remainder.go
		a.mayLastUntil = time.Time{}
	}
	if !hasPassed(a.validUntil, now) {
		a.expires = now // Redis no longer has the lock
	}
	a.mu.Unlock()
	if failure != nil {
		reason = fmt.Errorf("%w: the latest renewal failed: %w", reason, failure)
	}
	wasLeased := a.end(phaseLost, reason)
	if wasLeased {
		a.report(lossEvent(reason, isTransfer))
	}
	if wasLeased && how == lossExpired {
		a.scheduleRemainderRelease()
	}
	a.atExpiry(func() { a.spec.locker.untrack(a) })
}

// lostAtRelease records that Redis no longer had the lock when the holder ended the lease.
func (a *acquisition) lostAtRelease() {
	a.mu.Lock()
	a.phase, a.reason = phaseLost, a.explainLocked(lossMissing)
	a.mayLastUntil = time.Time{}
	a.mu.Unlock()
	a.report(Event{Kind: Lost, Err: ErrLost})
}

// lossEvent returns the event for a lease that has ended with ErrLost.
func lossEvent(reason error, isTransfer bool) Event {
	if isTransfer {
		return Event{Kind: Released}
	}
	return Event{Kind: Lost, Err: reason}
}

// explainLocked returns ErrLost with the cause of the loss.
func (a *acquisition) explainLocked(how loss) error {
	cause := "it expired"
	switch opts := &a.spec.locker.opts; {
	case how == lossMissing || how == lossAtRenewal:
		cause = "another holder has it, or it was deleted"
	case how == lossForced:
		cause = "it was taken away, as by ForceUnlock"
	case how == lossByToken:
		cause = "it was taken away with its token, by Mutex.Release or Adopt"
	case opts.NoRenew:
		cause = "it expired without renewal (NoRenew)"
	case !a.isRenewableLocked():
		cause = fmt.Sprintf("it expired after the MaxHold of %v", opts.MaxHold)
	}
	return fmt.Errorf("%w: %s", ErrLost, cause)
}

// shareToken returns the token to the application, which may transfer the lease with it.
func (a *acquisition) shareToken() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.tokenShared {
		a.tokenShared, a.sharedUnsubscribed = true, !a.spec.locker.subscribed.Load()
	}
	return a.token()
}

// isTransferable reports whether the application may have passed the lease on. A term of Lead never
// counts as passed on, because Lead must see it as lost in order to campaign again.
func (a *acquisition) isTransferable() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isTransferableLocked()
}

func (a *acquisition) isTransferableLocked() bool {
	return a.tokenShared && a.spec.kind == mutex && !a.spec.isTerm
}

// isTransferLocked reports whether a loss is the intended end of a lease whose token the application has
// sent to another process. The lease ends with ErrLost all the same, but observers see Released, so
// that no alert fires.
//
// Only a message proves a transfer. Without one, a transfer is presumed only if nothing shows that this
// process works under the lease: neither an active context nor a call that finds the lock gone.
func (a *acquisition) isTransferLocked(how loss) bool {
	if !a.isTransferableLocked() {
		return false
	}
	isWorking := slices.ContainsFunc(a.contexts, func(c *leaseContext) bool { return c.Context.Err() == nil })
	switch how {
	case lossByToken:
		return true
	case lossAtRenewal:
		// Without a message this is an eviction or a failover, unless no message could arrive.
		return a.sharedUnsubscribed && !isWorking
	case lossExpired:
		// A reservation that nobody claims is meant to expire.
		return a.spec.locker.opts.NoRenew && !isWorking
	}
	return false
}

// reportLateRelease reports Lost if the end of the lease was presumed to be a transfer. A call of Release
// shows that this process was working under the lease after all.
func (a *acquisition) reportLateRelease() {
	a.mu.Lock()
	unreported := a.transferPresumed
	a.transferPresumed = false
	a.mu.Unlock()
	if unreported {
		a.report(Event{Kind: Lost, Err: a.ended()})
	}
}
