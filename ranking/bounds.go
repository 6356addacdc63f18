package ranking

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Bounds returns when the window that contains the time at begins and ends, in Window.Location.
// The end is when the board resets, and belongs to the next window. The zero time means now by the
// clock of Redis; with any other time, Bounds does not contact Redis. AllTime is an error.
//
// BoardBefore(p, end) is the board of this window, and BoardBefore(p, begin) that of the previous one.
func (w *Windows) Bounds(ctx context.Context, p Period, at time.Time) (begin, end time.Time, err error) {
	window := w.window(p)
	switch {
	case window == nil:
		err = fmt.Errorf("there is no window with Period %v", p)
	case p == AllTime:
		err = errors.New("the window of AllTime never ends")
	default:
		at, err = w.timeOrNow(ctx, at)
	}
	if err != nil {
		return time.Time{}, time.Time{}, w.wrap("bounds", err)
	}
	s := window.span(at)
	return s.begin.In(window.Location), s.end.In(window.Location), nil
}
