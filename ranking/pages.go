package ranking

import (
	"context"
	"errors"
	"fmt"
	"iter"
)

const (
	// pageSize is how many entries All reads in one round trip. A board with fewer members is always
	// read in one, so stage.lua and clear.lua give it no version.
	pageSize = 500

	maxRestarts = 10
)

var errReplaced = errors.New("the board was replaced while it was being read, or has expired")

// A versionGuard detects that a board is replaced or cleared between the round trips of one call.
type versionGuard struct {
	version string
	isKnown bool
}

// check returns errReplaced if the version in a reply differs from the first one. An empty version only
// means that the version key has expired.
func (g *versionGuard) check(version string) error {
	if !g.isKnown {
		g.version, g.isKnown = version, true
	}
	if version != "" && version != g.version {
		return errReplaced
	}
	return nil
}

// withRestarts calls read again while it fails with errReplaced, so that no result mixes two boards.
func withRestarts[T any](read func() (T, error)) (T, error) {
	for range maxRestarts {
		if result, err := read(); !errors.Is(err, errReplaced) {
			return result, err
		}
	}
	var none T
	return none, fmt.Errorf("%w, %d times in a row", errReplaced, maxRestarts)
}

// A page holds consecutive rows from one round trip.
type page struct {
	entries  []Entry
	position int // position of the first row, from 0
	last     cursor
	hasMore  bool // whether more rows followed when the page was read
}

// A cursor is a row as it is stored.
type cursor struct{ name, score string }

// firstPage returns at most limit rows that rows.lua selects.
func (s *store) firstPage(ctx context.Context, b *board, guard *versionGuard, limit int, selection []any) (page, error) {
	p, err := s.rows(ctx, b, guard, limit, selection...)
	if err != nil || !p.isUncounted() {
		return p, err
	}
	first := []Entry{p.entries[0]}
	if err := s.countRanks(ctx, b, guard, first); err != nil {
		return page{}, err
	}
	p.startAt(first[0].Rank)
	return p, nil
}

// nextPage returns the rows after a page. It continues from the page's last row and not from a position,
// so that a member that keeps its score is read exactly once, whatever others write meanwhile.
func (s *store) nextPage(ctx context.Context, b *board, guard *versionGuard, limit int, previous page) (page, error) {
	p, err := s.rows(ctx, b, guard, limit, "after", previous.last.name, previous.last.score, previous.hasMore)
	if err != nil || !p.isUncounted() {
		return p, err
	}
	last := previous.entries[len(previous.entries)-1]
	if last.Score != p.entries[0].Score {
		last.Rank++
	}
	p.startAt(last.Rank)
	return p, nil
}

// pages iterates over the rows that rows.lua selects and, while pages are full, over those after them.
// No page is empty.
func (s *store) pages(ctx context.Context, b *board, limit int, selection []any) iter.Seq2[page, error] {
	return func(yield func(page, error) bool) {
		var guard versionGuard
		p, err := s.firstPage(ctx, b, &guard, limit, selection)
		for ; err == nil; p, err = s.nextPage(ctx, b, &guard, limit, p) {
			if len(p.entries) == 0 || !yield(p, nil) || len(p.entries) < limit {
				return
			}
		}
		yield(page{}, err)
	}
}

// list returns at most n entries, from the first that rows.lua selects. If that takes several pages,
// it ends before the first entry for which isBeyond is true. The result is never nil.
func (s *store) list(ctx context.Context, b *board, n int, isBeyond endTest, selection ...any) ([]Entry, error) {
	return withRestarts(func() ([]Entry, error) {
		if n > maxBatch {
			return s.longList(ctx, b, n, isBeyond, selection)
		}
		p, err := s.firstPage(ctx, b, new(versionGuard), n, selection)
		return p.entries, err
	})
}

// An endTest reports whether a list ends before the next entry.
type endTest func(listed []Entry, next Entry) bool

// longList joins pages. It recomputes the ranks and lists each member once, because scores can change
// between two pages.
func (s *store) longList(ctx context.Context, b *board, n int, isBeyond endTest, selection []any) ([]Entry, error) {
	entries, seen := []Entry{}, map[string]bool{}
	var rank func(member string, score float64) Entry
	for p, err := range s.pages(ctx, b, maxBatch, selection) {
		if err != nil {
			return nil, err
		}
		if rank == nil {
			rank = s.ranker(p.position, p.entries[0].Rank)
		}
		for _, e := range p.entries {
			if isBeyond != nil && isBeyond(entries, e) {
				return entries, nil
			}
			if !seen[e.Member] {
				seen[e.Member] = true
				entries = append(entries, rank(e.Member, e.Score))
			}
			if len(entries) == n {
				return entries, nil
			}
		}
	}
	return entries, nil
}
