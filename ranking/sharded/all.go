package sharded

import (
	"context"
	"iter"
	"slices"

	"github.com/redispatterns/redispatterns/ranking"
)

// maxRows is how many rows one command reads, so that it does not block Redis for long.
const maxRows = 1000

// All iterates over all entries in rank order. It holds 500 entries of each shard at a time, and ends
// after the first error.
//
// Each member is yielded once, except that one whose score changes during the loop can be missed or
// yielded twice.
func (b *Leaderboard) All(ctx context.Context) iter.Seq2[ranking.Entry, error] {
	return func(yield func(ranking.Entry, error) bool) {
		var r ranker
		if err := b.walk(ctx, func(e ranking.Entry) bool { return yield(r.next(e), nil) }); err != nil {
			yield(ranking.Entry{}, b.wrap("all", err))
		}
	}
}

func (b *Leaderboard) longTop(ctx context.Context, n int) ([]ranking.Entry, error) {
	var r ranker
	entries, seen := []ranking.Entry{}, map[string]bool{}
	err := b.walk(ctx, func(e ranking.Entry) bool {
		if !seen[e.Member] {
			seen[e.Member] = true
			entries = append(entries, r.next(e))
		}
		return len(entries) < n
	})
	if err != nil {
		return nil, err
	}
	return entries, nil
}

// A head is the best entry of a shard that has not been visited.
type head struct {
	entry ranking.Entry
	next  func() (ranking.Entry, error, bool)
}

// walk merges the entries of all shards, best first, until visit returns false.
func (b *Leaderboard) walk(ctx context.Context, visit func(ranking.Entry) bool) error {
	var heads []*head // the best is last
	advance := func(h *head) error {
		e, err, ok := h.next()
		if ok && err == nil {
			h.entry = e
			i, _ := slices.BinarySearchFunc(heads, h, func(x, y *head) int { return b.compare(y.entry, x.entry) })
			heads = slices.Insert(heads, i, h)
		}
		return err
	}
	for _, s := range b.shards {
		next, stop := iter.Pull2(s.All(ctx))
		defer stop()
		if err := advance(&head{next: next}); err != nil {
			return err
		}
	}
	if len(heads) == 0 {
		return b.checkLayout(ctx)
	}
	for len(heads) > 0 {
		best := heads[len(heads)-1]
		heads = heads[:len(heads)-1]
		if !visit(best.entry) {
			return nil
		}
		if err := advance(best); err != nil {
			return err
		}
	}
	return nil
}

// A ranker ranks consecutive entries from the top of the board.
type ranker struct {
	position int
	last     ranking.Entry
}

func (r *ranker) next(e ranking.Entry) ranking.Entry {
	r.position++
	e.Rank = r.position
	if r.position > 1 && e.Score == r.last.Score {
		e.Rank = r.last.Rank
	}
	r.last = e
	return e
}
