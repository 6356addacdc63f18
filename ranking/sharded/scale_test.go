package sharded

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// BenchmarkScale prints a table of ../BENCHMARKS.md. Run it with -benchtime 1x.
func BenchmarkScale(b *testing.B) {
	c := redistest.ThreeMasters(b).Client(b, func(o *redis.ClusterOptions) { o.ContextTimeoutEnabled = true })
	sizes, boards := []int{1000, redistest.ScaleMembers(b)}, []*Leaderboard{newBoard(b, c, 3, nil), newBoard(b, c, 3, nil)}
	for i, board := range boards {
		fillPlayers(b, c, board, sizes[i])
	}
	member := func(i int) string { return fmt.Sprintf("player:%07d", rand.IntN(sizes[i])) }
	fmt.Printf("\n| Call on 3 shards | 1000 members | %d members |\n|---|---|---|\n", sizes[1])
	row := func(name string, op func(context.Context, int) error) {
		small, large := redistest.ScaleMedians(b, op)
		fmt.Printf("| %s | %d µs | %d µs |\n", name, small.Microseconds(), large.Microseconds())
	}
	row("Increment", func(ctx context.Context, i int) error { return failure(boards[i].Increment(ctx, member(i), 1)) })
	row("Get", func(ctx context.Context, i int) error { return failure(boards[i].Get(ctx, member(i))) })
	row("Top 10", func(ctx context.Context, i int) error { return failure(boards[i].Top(ctx, 10)) })
	row("Count", func(ctx context.Context, i int) error { return failure(boards[i].Count(ctx)) })
}
