package redistest

import "context"

// Fresh calls op with a new cancellable context, as net/http does for each request. Benchmarks and
// allocation budgets use it, because context.Background is cheaper than what callers pass.
func Fresh(op func(context.Context) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	return op(ctx)
}
