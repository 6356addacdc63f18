package ranking

import (
	"context"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
)

// This file reads two stored forms that nothing creates anymore: an hour that is split over two boards,
// and the operations of data format 1.

// afterNewYear returns the board for the rest of b's hour if the year turns within it, or nil.
//
// In zones such as Australia/Adelaide, one local hour contains the turn of the year in UTC. That hour is
// one window, unless Redis has a board with the label of the turn, such as "2027-01-01T00:00". Then the
// hour stays split, so that both parts can be read.
func (w *Windows) afterNewYear(b *board) *board {
	if b.period != Hourly {
		return nil
	}
	turn, ok := boardfmt.NewYearWithin(b.span.begin, b.span.end)
	if !ok {
		return nil
	}
	part := span{label: boardfmt.Label(boardfmt.Hourly, turn), begin: turn, end: b.span.end}
	rest := w.board(boardfmt.Window{Kind: boardfmt.Hourly, Label: part.label})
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

// format1Operations returns the two hashes in which data format 1 recorded the operations of
// IncrementOnce, under the names that the upgrade command gives them.
//
// They cannot be converted, because they lack the member, so once.lua reads them until they expire. As
// in format 1, such an operation applies to every member and every window of the name.
func (s *store) format1Operations() (even, odd string) {
	key := s.keyOf("firstonce")
	return key + ":0", key + ":1"
}
