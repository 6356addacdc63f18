package meter

import "time"

// Anchored is the state of a window that starts at a key's first event. It has not started while Used is 0.
type Anchored struct {
	Limit, Used int
	Left        time.Duration // time until the window ends
}

// Status returns the key's status for a request of n events. If n is 0, RetryAfter is 0.
func (a Anchored) Status(n int) Status {
	s := Status{Limit: a.Limit, Remaining: max(a.Limit-a.Used, 0)}
	if a.Used > 0 {
		s.More, s.ResetAfter = a.Left, a.Left
	}
	if n > s.Remaining {
		s.RetryAfter = a.Left
	}
	return s
}
