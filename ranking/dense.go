package ranking

import (
	"context"
	"slices"
)

// Dense ranks come from a companion that has each score once. This file handles large boards that
// lack it: readers count the scores in chunks, and the first writer builds it in chunks.

// uncounted is the rank that read.lua returns if the caller has to count.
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
func (s *store) countRanks(ctx context.Context, b *board, v *view, entries []Entry) error {
	var open []*Entry
	for i := range entries {
		if entries[i].Rank == uncounted {
			open = append(open, &entries[i])
		}
	}
	slices.SortFunc(open, func(x, y *Entry) int { return s.compareScores(x.Score, y.Score) })
	rank, bound := 1, [...]string{HighestFirst: "+inf", LowestFirst: "-inf"}[s.options.Order]
	for len(open) > 0 {
		scores, err := s.scoresFrom(ctx, b, v, bound)
		if err != nil {
			return err
		}
		if len(scores) == 0 {
			break
		}
		for _, score := range scores {
			for len(open) > 0 && s.compareScores(open[0].Score, score) <= 0 {
				open[0].Rank, open = rank, open[1:]
			}
			rank++
		}
		bound = "(" + formatBound(scores[len(scores)-1])
	}
	for _, e := range open {
		e.Rank = rank
	}
	return nil
}
