package redistest

import (
	"context"
	"testing"
)

// Allocs returns how many allocations a call of op makes. It takes the lowest of five averages,
// because allocations of other goroutines are counted too.
func Allocs(t testing.TB, op func() error) float64 {
	t.Helper()
	call := func() {
		if err := op(); err != nil {
			t.Fatal(err)
		}
	}
	least := testing.AllocsPerRun(100, call)
	for range 4 {
		least = min(least, testing.AllocsPerRun(100, call))
	}
	return least
}

// Fresh calls op with a new cancellable context, as net/http does for each request. Benchmarks and
// allocation budgets use it, because context.Background is cheaper than what callers pass.
func Fresh(op func(context.Context) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	return op(ctx)
}
