package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
)

func memberName(i int) string { return fmt.Sprintf("player:%07d", i) }

func (r *Run) ranking() error {
	for _, size := range r.Boards {
		if err := r.rankingBoard(size); err != nil {
			return err
		}
	}
	return nil
}

func fillBoard(b Board, size int) error {
	// The seed is fixed, so that all contenders have the same scores.
	random := rand.New(rand.NewPCG(1, 2))
	return b.Fill(context.Background(), size, func(i int) Entry {
		return Entry{memberName(i), float64(random.IntN(10_000_000))}
	})
}

// rankingBoard writes a table for each operation and number of goroutines.
func (r *Run) rankingBoard(size int) error {
	stands := func(s Standing, err error) error {
		if err == nil && (s.Rank < 1 || s.Rank > s.Total || s.Total != int64(size)) {
			err = fmt.Errorf("stands at %d of %d, the board has %d", s.Rank, s.Total, size)
		}
		return err
	}
	type operation struct {
		name string
		do   func(ctx context.Context, b Board, member string, i int) error
	}
	ops := []operation{
		{"set a score, return rank and total", func(ctx context.Context, b Board, m string, i int) error {
			return stands(b.Set(ctx, m, float64(i*7_919%10_000_000)))
		}},
		{"add to a score, return rank and total", func(ctx context.Context, b Board, m string, i int) error {
			return stands(b.Add(ctx, m, 1))
		}},
		{"rank, score and total of a member", func(ctx context.Context, b Board, m string, _ int) error {
			return stands(b.Get(ctx, m))
		}},
		{"top 10", func(ctx context.Context, b Board, _ string, _ int) error {
			top, err := b.Top(ctx, 10)
			if err == nil && len(top) != 10 {
				err = fmt.Errorf("top 10 has %d entries", len(top))
			}
			return err
		}},
	}
	title := func(op operation) string { return fmt.Sprintf("ranking/%s, %d members", op.name, size) }
	if ops = slices.DeleteFunc(ops, func(op operation) bool { return !r.wants(title(op)) }); len(ops) == 0 {
		return nil
	}
	names := make([]string, min(size, 10_000))
	for i := range names {
		names[i] = memberName(i * (size / len(names)))
	}
	contenders := timed(r, Boards)
	boards := make([]Board, len(contenders))
	if err := r.Control.Flush(); err != nil {
		return err
	}
	for i, c := range contenders {
		r.Progress("ranking: fill %d members: %s", size, c.Name)
		b, err := c.New(BoardConfig{Conn: r.conn(slices.Max(r.Workers)), Name: fmt.Sprintf("board:%d", i)})
		if err != nil {
			return err
		}
		defer b.Close()
		if err := fillBoard(b, size); err != nil {
			return fmt.Errorf("ranking: fill: %s: %w", c.Name, err)
		}
		boards[i] = b
	}
	for _, workers := range r.Workers {
		for _, op := range ops {
			what := title(op)
			r.Progress("%s", titled(what, workers))
			var works []work
			for i, c := range contenders {
				works = append(works, work{about: c.about(), op: func(ctx context.Context, g, k int) error {
					return op.do(ctx, boards[i], names[(g*104_729+k*7_919)%len(names)], k)
				}})
			}
			if err := r.measure(what, workers, works); err != nil {
				return err
			}
		}
	}
	return nil
}
