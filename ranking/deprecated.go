package ranking

import (
	"context"
	"fmt"
	"math"
	"time"
)

// Best is like SetBest, but returns ErrNotFound if MaxSize leaves no room for the score.
//
// Deprecated: Use [Leaderboard.SetBest].
func (b *Leaderboard) Best(ctx context.Context, member string, score float64) (Update, error) {
	u, err := b.SetBest(ctx, member, score)
	if err != nil {
		return u, b.wrap("best", err)
	}
	if u.Rank == 0 {
		return u, b.wrap("best", ErrNotFound)
	}
	return u, nil
}

// Best is like SetBest, but returns one Update per window, in the order of NewWindows. A closed window has
// a zero Update. The error is ErrNotFound if MaxSize leaves no room for the score in any window.
//
// Deprecated: Use [Windows.SetBest].
func (w *Windows) Best(ctx context.Context, at time.Time, member string, score float64) ([]Update, error) {
	byPeriod, err := w.SetBest(ctx, at, member, score)
	if err != nil {
		return nil, w.wrap("best", err)
	}
	updates, err := make([]Update, len(w.windows)), ErrNotFound
	for i, window := range w.windows {
		updates[i] = byPeriod[window.Period]
		if updates[i].Rank > 0 {
			err = nil
		}
	}
	return updates, w.wrap("best", err)
}

// ByScore returns at most limit entries with scores from lo to hi.
//
// Deprecated: Use [Leaderboard.Between].
func (b *Leaderboard) ByScore(ctx context.Context, lo, hi float64, limit int) ([]Entry, error) {
	return b.Between(ctx, lo, hi, limit)
}

// A MemberScore is an argument of BestMany.
//
// Deprecated: Use [Leaderboard.SetBest].
type MemberScore struct {
	Member string
	Score  float64
}

// BestMany is SetBest for many members, 1000 per round trip. It returns how many are new or better.
//
// Deprecated: Use [Leaderboard.SetBest].
func (b *Leaderboard) BestMany(ctx context.Context, scores ...MemberScore) (changed int64, err error) {
	bests := make(map[string]float64, len(scores))
	for _, s := range scores {
		if err := checkScore(s.Member, s.Score); err != nil {
			return 0, b.wrap("best many", err)
		}
		if other, ok := bests[s.Member]; !ok || b.compareScores(s.Score, other) < 0 {
			bests[s.Member] = s.Score
		}
	}
	changed, err = b.updateMany(ctx, best, bests)
	return changed, b.wrap("best many", err)
}

// A Page is a page of a board.
//
// Deprecated: Use [Leaderboard.Range] and [Leaderboard.Count].
type Page struct {
	Entries []Entry
	Total   int64 // number of members
	Pages   int
}

// Page returns a page of size entries. The first page is 1.
//
// Deprecated: Use [Leaderboard.Range] and [Leaderboard.Count].
func (b *Leaderboard) Page(ctx context.Context, page, size int) (Page, error) {
	if page < 1 || size < 1 {
		return Page{}, b.wrap("page", fmt.Errorf("page is %d and size is %d, must be at least 1", page, size))
	}
	first, last := math.MaxInt, math.MaxInt // past the end of any board
	if page <= math.MaxInt/size {
		first, last = (page-1)*size+1, page*size
	}
	entries, err := b.Range(ctx, first, last)
	if err != nil {
		return Page{}, b.wrap("page", err)
	}
	total, err := b.Count(ctx)
	if err != nil {
		return Page{}, b.wrap("page", err)
	}
	return Page{Entries: entries, Total: int64(total), Pages: total/size + min(total%size, 1)}, nil
}

// Trim removes all but the keep best members, 1000 per round trip. It returns how many it removed,
// which is too few if a reply was lost.
//
// Deprecated: Use Options.MaxSize.
func (b *Leaderboard) Trim(ctx context.Context, keep int64) (int64, error) {
	if keep < 1 {
		return 0, b.wrap("trim", fmt.Errorf("keep is %d, must be at least 1", keep))
	}
	at, err := b.locate(ctx)
	if err != nil {
		return 0, b.wrap("trim", err)
	}
	var removed int64
	for {
		n, err := b.trim(ctx, at, keep)
		removed += n
		if err != nil || n != maxBatch {
			return removed, b.wrap("trim", err)
		}
	}
}
