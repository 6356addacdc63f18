package waitqueue

// A ticketList is a doubly linked list. The links are in the tickets, so that a waiter can find its
// neighbors and leave in constant time, however many others wait.
type ticketList struct {
	first, last *Ticket
	steps       int // links that searches have followed; tests check that it does not grow faster than the list
}

// insertAfter adds t behind prev, or at the front if prev is nil.
func (l *ticketList) insertAfter(prev, t *Ticket) {
	t.list, t.prev = l, prev
	if prev == nil {
		t.next, l.first = l.first, t
	} else {
		t.next, prev.next = prev.next, t
	}
	if t.next == nil {
		l.last = t
	} else {
		t.next.prev = t
	}
}

func (l *ticketList) remove(t *Ticket) {
	if t.prev == nil {
		l.first = t.next
	} else {
		t.prev.next = t.next
	}
	if t.next == nil {
		l.last = t.prev
	} else {
		t.next.prev = t.prev
	}
	t.list, t.prev, t.next = nil, nil, nil
}

// isAmongFirst reports whether t is one of the first n tickets.
func (l *ticketList) isAmongFirst(n int, t *Ticket) bool {
	for other := l.first; other != nil && n > 0; other, n = other.next, n-1 {
		l.steps++
		if other == t {
			return true
		}
	}
	return false
}

// wakeFirst wakes the first n tickets.
func (l *ticketList) wakeFirst(n int) {
	for t := l.first; t != nil && n > 0; t, n = t.next, n-1 {
		l.steps++
		t.wakeUp()
	}
}

// lastReservedBy searches backward from start for a ticket whose reservation is no later than at. It
// returns nil if there is none.
func (l *ticketList) lastReservedBy(at int64, start *Ticket) *Ticket {
	t := start
	for t != nil && t.reservedAt > at {
		l.steps++
		t = t.prev
	}
	return t
}
