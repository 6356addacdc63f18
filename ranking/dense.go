package ranking

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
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

// scoresFrom returns the different scores of one batch of members, best first.
func (s *store) scoresFrom(ctx context.Context, b *board, v *view, bound string) ([]float64, error) {
	command, worst := "zrevrangebyscore", "-inf"
	if s.options.Order == LowestFirst {
		command, worst = "zrangebyscore", "+inf"
	}
	type chunk struct {
		rows    []redis.Z
		version string
	}
	c, err := rediscall.Repeat(ctx, s.client, b.key, func(ctx context.Context) (chunk, error) {
		rows := redis.NewZSliceCmd(ctx, command, b.key, bound, worst, "withscores", "limit", 0, maxBatch)
		version := redis.NewStringCmd(ctx, "get", b.readKeys[versionKey])
		err := s.pipelined(ctx, rows, version)
		return chunk{rows.Val(), version.Val()}, err
	})
	if err != nil {
		return nil, err
	}
	scores := make([]float64, len(c.rows))
	for i, row := range c.rows {
		scores[i] = row.Score
	}
	return slices.Compact(scores), v.see(c.version)
}

// buildScores builds the companion. Redis keeps the progress, so a later call continues if ctx ends.
func (s *store) buildScores(ctx context.Context, b *board) error {
	keys := append(slices.Clip(b.writeKeys), s.companion(b, "drafted"))
	for {
		isDone, err := draftScript.Int(ctx, s.client, keys, s.order, s.ties, b.expires, s.ttl)
		if err != nil || isDone == 1 {
			return err
		}
	}
}
