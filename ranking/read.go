package ranking

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Get returns the standing of a member. If the score changes at that moment, the rank may already be
// the new one while the score is the old one.
func (b *Leaderboard) Get(ctx context.Context, member string) (Standing, error) {
	standing, err := b.get(ctx, member)
	if err == nil && standing.Rank == 0 {
		err = ErrNotFound
	}
	if err != nil {
		return Standing{}, b.wrap("get", err)
	}
	return standing, nil
}

func (b *Leaderboard) get(ctx context.Context, member string) (Standing, error) {
	if member == "" {
		return Standing{}, errEmptyMember
	}
	at, err := b.locate(ctx)
	if err != nil {
		return Standing{}, err
	}
	if b.options.Ties == ByName {
		return b.standing(ctx, at, member)
	}
	totals, entries, err := b.find(ctx, []*board{at}, []string{member})
	if err != nil {
		return Standing{}, err
	}
	return Standing{entries[0], totals[0]}, nil
}

// GetMany returns the entries of several members, best first: a player's friends, for example.
// Unknown members are left out.
func (b *Leaderboard) GetMany(ctx context.Context, members ...string) ([]Entry, error) {
	if len(members) == 0 {
		return nil, nil
	}
	entries, err := b.getMany(ctx, slices.Compact(slices.Sorted(slices.Values(members))))
	return entries, b.wrap("get many", err)
}

func (b *Leaderboard) getMany(ctx context.Context, members []string) ([]Entry, error) {
	if members[0] == "" {
		return nil, errEmptyMember
	}
	at, err := b.locate(ctx)
	if err != nil {
		return nil, err
	}
	var entries []Entry
	for some := range slices.Chunk(members, maxBatch) {
		_, found, err := b.find(ctx, []*board{at}, some)
		if err != nil {
			return nil, err
		}
		entries = append(entries, found...)
	}
	entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.Rank == 0 })
	if b.options.Order == HighestFirst {
		slices.Reverse(entries) // Redis sorts equal scores by name in the order of scores
	}
	slices.SortStableFunc(entries, func(x, y Entry) int { return cmp.Compare(x.Rank, y.Rank) })
	return entries, nil
}

// Top returns the n best entries.
func (b *Leaderboard) Top(ctx context.Context, n int) ([]Entry, error) {
	if n < 1 {
		return nil, b.wrap("top", fmt.Errorf("n is %d, must be at least 1", n))
	}
	entries, err := b.places(ctx, 1, n)
	return entries, b.wrap("top", err)
}

// Range returns the entries at positions first to last, both included. Positions begin with 1. With
// ties, a position is not a rank.
func (b *Leaderboard) Range(ctx context.Context, first, last int) ([]Entry, error) {
	if first < 1 {
		return nil, b.wrap("range", fmt.Errorf("first is %d, must be at least 1", first))
	}
	entries, err := b.places(ctx, first, last)
	return entries, b.wrap("range", err)
}

func (b *Leaderboard) places(ctx context.Context, first, last int) ([]Entry, error) {
	if last < first {
		return nil, nil
	}
	at, err := b.locate(ctx)
	if err != nil {
		return nil, err
	}
	if ties := b.options.Ties; first == 1 || ties == ByName || ties == EarliestFirst {
		return b.positions(ctx, at, first-1, last-1)
	}
	entries, _, err := b.rows(ctx, at, "range", first-1, last-1)
	return entries, err
}

// Around returns a member with its neighbors: up to the given numbers of entries above and below.
func (b *Leaderboard) Around(ctx context.Context, member string, above, below int) ([]Entry, error) {
	entries, err := b.around(ctx, member, above, below)
	return entries, b.wrap("around", err)
}

func (b *Leaderboard) around(ctx context.Context, member string, above, below int) ([]Entry, error) {
	switch {
	case member == "":
		return nil, errEmptyMember
	case above < 0 || below < 0:
		return nil, fmt.Errorf("above is %d and below is %d, must not be negative", above, below)
	}
	at, err := b.locate(ctx)
	if err != nil {
		return nil, err
	}
	entries, _, err := b.rows(ctx, at, "around", member, min(above, math.MaxInt32), min(below, math.MaxInt32))
	if err == nil && len(entries) == 0 {
		err = ErrNotFound
	}
	return entries, err
}

// Between returns at most n entries with scores from lo to hi, best first.
func (b *Leaderboard) Between(ctx context.Context, lo, hi float64, n int) ([]Entry, error) {
	entries, err := b.between(ctx, lo, hi, n)
	return entries, b.wrap("between", err)
}

func (b *Leaderboard) between(ctx context.Context, lo, hi float64, n int) ([]Entry, error) {
	switch {
	case math.IsNaN(lo) || math.IsNaN(hi):
		return nil, fmt.Errorf("%w: a bound is NaN", ErrInvalidScore)
	case n < 1:
		return nil, fmt.Errorf("n is %d, must be at least 1", n)
	}
	at, err := b.locate(ctx)
	if err != nil {
		return nil, err
	}
	if b.options.Order == HighestFirst {
		lo, hi = hi, lo
	}
	entries, _, err := b.rows(ctx, at, "between", formatBound(lo), formatBound(hi), n)
	return entries, err
}

// Count returns the number of members.
func (b *Leaderboard) Count(ctx context.Context) (int, error) {
	at, err := b.locate(ctx)
	if err != nil {
		return 0, b.wrap("count", err)
	}
	n, err := rediscall.Repeat(ctx, b.client, at.key, func(ctx context.Context) (int64, error) {
		cmd := redis.NewIntCmd(ctx, "zcard", at.key)
		err := b.client.Process(ctx, cmd)
		return cmd.Val(), err
	})
	return int(n), b.wrap("count", err)
}

// pageSize is how many entries All reads in one round trip.
const pageSize = 500

// All iterates over all entries, best first. It ends after the first error.
func (b *Leaderboard) All(ctx context.Context) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var entries []Entry
		var last cursor
		at, err := b.locate(ctx)
		if err == nil {
			entries, last, err = b.rows(ctx, at, "range", 0, pageSize-1)
		}
		for {
			for _, e := range entries {
				if !yield(e, nil) {
					return
				}
			}
			if err != nil {
				yield(Entry{}, b.wrap("all", err))
			}
			if len(entries) < pageSize || err != nil {
				return
			}
			// Others may write meanwhile. Behind the last row comes no member that was yielded and
			// has kept its score.
			entries, last, err = b.rows(ctx, at, "after", last.name, last.score, pageSize)
		}
	}
}
