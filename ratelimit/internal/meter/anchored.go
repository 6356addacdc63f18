package meter

import "time"

// Anchored is a window that began with the first event of a key. It has not begun while Used is 0.
type Anchored struct {
	Limit, Used int
	Left        time.Duration // The window ends after this time.
}

// Status returns how a key stands that wants n events. For 0, nothing has to wait.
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
