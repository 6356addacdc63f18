package lock

import "time"

// idleTimeout is how long an unused Locker keeps its subscription. It leaves some of the documented 10
// seconds for closing the connection.
const idleTimeout = 7 * time.Second

// tickInterval returns how long a lease with the given TTL can go without a timer of its own.
func tickInterval(ttl time.Duration) time.Duration { return min(ttl/10, 200*time.Millisecond) }

// tick starts the timers of leases that have none, because most leases end before they need one.
// It also refreshes the label, and calls itself again while there are live acquisitions.
func (l *Locker) tick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing.Err() != nil {
		return
	}
	l.ticking = len(l.waiters) > 0
	var lastExpiry time.Time // Only mutexes and the work of a Once show a label.
	for _, a := range l.acquisitions {
		a.mu.Lock()
		l.ticking = l.ticking || a.phase.isLive()
		if a.phase.isLeased() && a.timer == nil {
			a.scheduleLocked()
		}
		if a.phase.isLeased() && !a.spec.kind.isShared() {
			lastExpiry = later(lastExpiry, a.expires)
		}
		a.mu.Unlock()
	}
	l.keepLabelLocked(lastExpiry)
	switch {
	case l.ticking:
		time.AfterFunc(l.tickInterval, l.tick)
	case l.idle == nil:
		l.idle = time.AfterFunc(idleTimeout, l.unsubscribeIfIdle)
	default:
		l.idle.Reset(idleTimeout)
	}
}

// unsubscribeIfIdle ends the subscription, unless the Locker is in use again. The next acquisition starts a new one.
func (l *Locker) unsubscribeIfIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ticking || l.stopListening == nil {
		return
	}
	l.stopListening()
	l.stopListening = nil
	l.subscribed.Store(false)
	l.run(l.dropLabel)
}
