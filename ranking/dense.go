package ranking

import (
	"context"
	"slices"
)

// Dense ranks come from the score index, a companion that has each score once. This file handles large
// boards that lack it: readers count the scores in chunks, and the first writer builds it in chunks.

// uncounted is the rank that read.lua returns if too many members are ahead for a script to count them.
const uncounted = -1

func (p page) isUncounted() bool { return len(p.entries) > 0 && p.entries[0].Rank == uncounted }

// startAt shifts the dense ranks of a page so that the first is rank.
func (p page) startAt(rank int) {
	shift := rank - p.entries[0].Rank
	for i := range p.entries {
		p.entries[i].Rank += shift
	}
}

// countRanks fills in the ranks that are uncounted, in one pass from the top of the board.
func (s *store) countRanks(ctx context.Context, b *board, guard *versionGuard, entries []Entry) error {
	var pending []*Entry
	for i := range entries {
		if entries[i].Rank == uncounted {
			pending = append(pending, &entries[i])
		}
	}
	slices.SortFunc(pending, func(x, y *Entry) int { return s.compareScores(x.Score, y.Score) })
	rank, bound := 1, [...]string{HighestFirst: "+inf", LowestFirst: "-inf"}[s.options.Order]
	for len(pending) > 0 {
		scores, err := s.scoresFrom(ctx, b, guard, bound)
		if err != nil {
			return err
		}
		if len(scores) == 0 {
			break
		}
		for _, score := range scores {
			for len(pending) > 0 && s.compareScores(pending[0].Score, score) <= 0 {
				pending[0].Rank, pending = rank, pending[1:]
			}
			rank++
		}
		bound = "(" + formatBound(scores[len(scores)-1])
	}
	for _, e := range pending {
		e.Rank = rank
	}
	return nil
}
