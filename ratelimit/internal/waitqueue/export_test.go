package waitqueue

// Steps returns how many links the searches in the ticket's line have followed.
func (t *Ticket) Steps() int { return t.line.pending.steps + t.line.reserved.steps }
