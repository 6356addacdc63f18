package waitqueue

import (
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// A Ticket is a caller's place in a line. Only that caller may use its methods.
type Ticket struct {
	queue *Queue
	line  *line
	cost  int
	wake  chan struct{} // see Woken

	list       *ticketList // nil after Reset, after Leave, or with a reservation that Redis does not know
	prev, next *Ticket     // neighbors in list

	isDelayed  bool  // parked or retrying
	isParked   bool  // included in line.parkedCost
	isServed   bool  // see NoteServed
	reservedAt int64 // time of the reservation by the clock of Redis, in microseconds; 0 without one
}

// A Turn tells a pending ticket what it may ask of Redis.
type Turn struct {
	IsHead        bool      // whether the ticket is the first pending one
	MayReserve    bool      // false if the ticket may only peek
	NotBefore     int64     // time of the line's latest reservation, which the ticket must not overtake
	NextLongAt    time.Time // when the head may make another long reservation
	LineWasServed bool      // whether a caller in the line has waited for a reservation and used it
}

// Turn returns the current turn of a pending ticket. If the ticket may reserve, it is no longer parked.
func (t *Ticket) Turn() Turn {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	l := t.line
	turn := Turn{
		IsHead:        l.pending.first == t,
		MayReserve:    l.delayed == 0 || l.pending.isAmongFirst(l.maxInFlight, t),
		NextLongAt:    l.nextLongAt,
		LineWasServed: l.wasServed,
	}
	if latest := l.reserved.last; latest != nil {
		turn.NotBefore = latest.reservedAt
	}
	if turn.MayReserve {
		t.unparkLocked()
	}
	select {
	case <-t.wake: // The signal is older than this turn.
	default:
	}
	return turn
}

// Woken returns a channel that receives when the ticket's turn or its previous reservation may have changed.
func (t *Ticket) Woken() <-chan struct{} { return t.wake }

func (t *Ticket) wakeUp() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// Park records that the ticket was not served in the given turn. It returns the total cost of the other
// parked tickets.
func (t *Ticket) Park(turn Turn) (othersCost int) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	l := t.line
	if !t.isDelayed {
		l.delayed++
	}
	if turn.MayReserve { // Redis denied the ticket, so it would deny concurrent requests too.
		l.maxInFlight = 1
	}
	t.isDelayed, t.isParked = true, true
	l.parkedCost += t.cost
	return l.parkedCost - t.cost
}

func (t *Ticket) unparkLocked() {
	if t.isParked {
		t.isParked = false
		t.line.parkedCost -= t.cost
	}
}

// SetMaxInFlight lets the first n tickets of the line reserve concurrently, until one of them is denied.
func (t *Ticket) SetMaxInFlight(n int) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.line.maxInFlight = n
}

// NoteReservation records that the ticket has, or may have, a reservation that is due after wait. The
// line makes no other long reservation until this one is within reserveAhead. That holds even if the
// caller cancels, because its slot may stay taken.
func (t *Ticket) NoteReservation(wait, reserveAhead time.Duration) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	l, due := t.line, time.Now().Add(wait)
	if next := due.Add(-reserveAhead); next.After(l.nextLongAt) {
		l.nextLongAt = next
	}
	if keepUntil := due.Add(time.Second); wait > meter.ReserveAhead && keepUntil.After(l.keepUntil) {
		l.keepUntil = keepUntil // A worker that calls Wait in a loop finds the same line again.
	}
}

// NoteNextFreeSlot records that Redis denied a request of the given turn, and has a free slot after wait.
//
// After a lost reply, the line assumes that it has reserved the most distant slot that it asked for. But
// Redis gives out slots in order, so every real reservation is due before the next free slot. If that
// slot is earlier than the assumed one, the line may reserve again sooner. Without this correction, it
// would leave every slot to other processes until the assumed one was due.
func (t *Ticket) NoteNextFreeSlot(turn Turn, wait, reserveAhead time.Duration) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	l := t.line
	if !l.nextLongAt.Equal(turn.NextLongAt) { // Another ticket has reserved, perhaps after the denial.
		return
	}
	if next := time.Now().Add(wait - reserveAhead); next.Before(l.nextLongAt) {
		l.nextLongAt = next
	}
}

// SetReserved passes the turn on, and files the ticket under the time of its reservation in Redis. A
// ticket that has moved to an earlier slot calls it again. For a reservation that Redis does not know, at
// is 0, and the ticket is not filed.
func (t *Ticket) SetReserved(at int64) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	reserved, prev := &t.line.reserved, t.prev
	isMovingUp := t.list == reserved && at <= t.reservedAt
	t.removeLocked()
	t.reservedAt = at
	if at == 0 {
		return
	}
	// Turn.NotBefore and PreviousReservation keep a ticket behind the one at which this search starts, so
	// it passes only tickets whose requests were in flight together with its own.
	if !isMovingUp {
		prev = reserved.last
	}
	reserved.insertAfter(reserved.lastReservedBy(at, prev), t)
}

// ReservedAt returns the time that was passed to SetReserved.
func (t *Ticket) ReservedAt() int64 { return t.reservedAt }

// PreviousReservation returns the time of the reservation before that of a reserved ticket, or 0.
func (t *Ticket) PreviousReservation() int64 {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	if t.prev == nil {
		return 0
	}
	return t.prev.reservedAt
}

// NoteServed records that the caller has waited for its reservation and will use it.
func (t *Ticket) NoteServed() {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.isServed, t.line.wasServed = true, true
}

// Leave removes the ticket from its line.
func (t *Ticket) Leave() {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.removeLocked()
	t.queue.dropIfEmptyLocked(t.line)
}

// removeLocked takes the ticket out of its list, and wakes the tickets that can use its place.
func (t *Ticket) removeLocked() {
	l := t.line
	t.unparkLocked()
	if t.isDelayed {
		t.isDelayed = false
		l.delayed--
	}
	switch t.list {
	case &l.pending:
		wasAtFront := l.pending.isAmongFirst(l.maxInFlight, t)
		l.pending.remove(t)
		if wasAtFront {
			l.wakeFrontLocked()
		}
	case &l.reserved:
		next := t.next
		l.reserved.remove(t)
		if t.isServed { // No slot has become free.
			return
		}
		if next != nil {
			next.wakeUp()
		}
		l.wakeFrontLocked()
	}
}

// NoteOutage records that a failure of Redis holds up the line, until a ticket calls NoteRecovery.
func (t *Ticket) NoteOutage(cause error) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	if t.line.outage == nil {
		t.line.outage, t.line.outageBegan = cause, time.Now()
	}
}

// NoteRecovery records that Redis has decided a request.
func (t *Ticket) NoteRecovery() {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.line.outage = nil
}

// Outage returns how long and why Redis has held up the line, or 0 and nil.
func (t *Ticket) Outage() (time.Duration, error) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	if t.line.outage == nil {
		return 0, nil
	}
	return time.Since(t.line.outageBegan), t.line.outage
}
