package ranking

import (
	"context"
	"time"
)

// In zones such as Australia/Adelaide, one local hour contains the turn of the year in UTC. Depending
// on the zone data, earlier releases gave the rest of that hour a board of its own. The hour is one
// window now, unless such a board exists: then it stays split, so that both parts can be read.

// afterNewYear returns the board for the rest of b's hour if the year turns within it, or nil.
func (w *Windows) afterNewYear(b *board) *board {
	if b.period != Hourly {
		return nil
	}
	turn := time.Date(b.span.end.UTC().Year(), time.January, 1, 0, 0, 0, 0, time.UTC)
	if !turn.After(b.span.begin) || !turn.Before(b.span.end) {
		return nil
	}
	part := span{label: turn.Format(hourLabel), begin: turn, end: b.span.end}
	rest := w.board(b.kind, ":"+part.label)
	rest.period, rest.span = Hourly, part
	rest.opens, rest.closes, rest.expires = b.opens, b.closes, b.expires
	return rest
}

// storedBoardAt is like boardAt, but follows an hour that was split.
func (w *Windows) storedBoardAt(ctx context.Context, window Window, at time.Time) (*board, error) {
	b := w.boardAt(window, at)
	rest := w.afterNewYear(b)
	if rest == nil || !rest.span.contains(at) {
		return b, nil
	}
	if n, err := w.count(ctx, "zcard", rest); err != nil || n == 0 {
		return b, err
	}
	return rest, nil
}
