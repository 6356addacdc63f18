package ranking

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/ranking/internal/check"
)

// maxClockError is how far the estimated time of Redis may be off.
const maxClockError = time.Minute

// Remove removes members from all windows that still exist, including those that were written with
// another Keep, Location or WeekStart, or for a Period that w does not have.
func (w *Windows) Remove(ctx context.Context, members ...string) error {
	if len(members) == 0 {
		return nil
	}
	if slices.Contains(members, "") {
		return w.wrap("remove", check.ErrEmptyMember)
	}
	return w.wrap("remove", w.removeEverywhere(ctx, members))
}

// removeEverywhere begins with the windows that the options imply, because the window index may lack a
// stored window. The same round trip reads the index, which usually lists no others.
func (w *Windows) removeEverywhere(ctx context.Context, members []string) error {
	now, err := w.timeOrNow(ctx, time.Time{})
	if err != nil {
		return err
	}
	var boards []*board
	for _, window := range w.windows {
		boards = append(boards, w.keptBoards(window, now)...)
	}
	visited := map[string]bool{}
	from := strconv.FormatInt(now.Add(-maxClockError).UnixMilli(), 10)
	for len(boards) > 0 || from != "" {
		listed, err := w.removeAll(ctx, boards, members, from)
		if err != nil {
			return err
		}
		for _, b := range boards {
			visited[b.indexName()] = true
		}
		boards, from = nil, ""
		for pair := range slices.Chunk(listed, 2) {
			if !visited[pair[0]] {
				boards = append(boards, w.board(boardfmt.WindowNamed(pair[0])))
			}
		}
		if len(listed) == 2*maxBatch { // the next page begins with the last expiry, which a few windows can share
			from = listed[len(listed)-1]
		}
	}
	return nil
}

// keptBoards returns the boards of a window that can have members: the next one, the current one, and
// those before that have not expired.
func (w *Windows) keptBoards(window Window, now time.Time) []*board {
	if window.Period == AllTime {
		return []*board{w.boardAt(window, now)}
	}
	var boards []*board
	for at := window.span(now.Add(maxClockError)).end; ; {
		b := w.newBoard(window, at)
		if b.expires < now.Add(-maxClockError).UnixMilli() {
			return boards
		}
		boards = append(boards, b)
		if rest := w.afterNewYear(b); rest != nil {
			boards = append(boards, rest)
		}
		at = b.span.begin.Add(-1)
	}
}
