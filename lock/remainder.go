package lock

import "time"

// A lock can stay in Redis after its lease has expired, and then it is held for nobody. This remainder comes
// from an Extend or a renewal that Redis has executed, but whose reply was lost or late.
//
// Only an expiry leaves a remainder. After any other loss Redis does not have the token. If the token comes
// back, a failed Adopt has restored it for its new owner, and it must not be released.

// recordRequest records that a request may make Redis keep the lock until the given time.
func (a *acquisition) recordRequest(until time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.phase.isLive() {
		a.mayLastUntil = later(a.mayLastUntil, until)
	}
}

// lastExpiry returns until when Redis may have the lock.
func (a *acquisition) lastExpiry() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return later(a.expires, a.mayLastUntil)
}

// scheduleRemainderRelease releases the lock of an expired lease when the time that Redis has confirmed
// is over. Until then, the work has time to stop, and whoever was given the token can use it.
func (a *acquisition) scheduleRemainderRelease() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mayLastUntil.After(a.expires) || a.renewalErr != nil { // a failed request may have been executed late
		time.AfterFunc(time.Until(a.expires), a.releaseRemainder)
	}
}

// releaseRemainder releases the lock in the background. In an outage, sweeps continue for as long as the
// lock may last.
func (a *acquisition) releaseRemainder() {
	s := a.spec.withTTL(max(a.spec.ttl, time.Until(a.lastExpiry())))
	s.releaseLater(a.ctx, releaseTwice, &a.secret)
}

// hasLongRemainder reports whether the lock of a lost lease may block others for longer than that of a
// crashed holder would.
func (a *acquisition) hasLongRemainder() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Until(a.mayLastUntil) > a.spec.ttl
}
