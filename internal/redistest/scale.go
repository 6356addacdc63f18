package redistest

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

// ScaleMembers returns the size of a large board in benchmarks: REDISPATTERNS_MEMBERS, or 50 000.
func ScaleMembers(t testing.TB) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("REDISPATTERNS_MEMBERS"), "50000"))
	if err != nil || n < 1000 {
		t.Fatal("REDISPATTERNS_MEMBERS must be a number of at least 1000")
	}
	return n
}

// ScaleMedians returns the median times of an operation on a small board, 0, and a large one, 1. The
// calls alternate, so that noise affects both alike.
func ScaleMedians(t testing.TB, op func(ctx context.Context, board int) error) (small, large time.Duration) {
	t.Helper()
	const calls = 1001
	var times [2][]time.Duration
	for i := range 2 * calls {
		began := time.Now()
		if err := Fresh(func(ctx context.Context) error { return op(ctx, i%2) }); err != nil {
			t.Fatal(err)
		}
		times[i%2] = append(times[i%2], time.Since(began))
	}
	slices.Sort(times[0])
	slices.Sort(times[1])
	return times[0][calls/2], times[1][calls/2]
}
