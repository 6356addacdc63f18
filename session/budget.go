package session

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A budget limits what a hanging server can tie up: abandoned calls, and connections held by renewals. It
// counts each call against the server of one key.
//
// That is wrong for a pipeline with keys in several slots, which may hang on any of their servers. Such
// pipelines have a budget of their own, so that they cannot make a healthy server refuse loads and saves.
type budget struct {
	calls    *rediscall.Client // the client to pass to rediscall.Retry, which counts abandoned calls
	renewals sync.Map          // a semaphore, chan struct{}, for each server's name
}

// parallelRenewals is how many renewals of a budget can hold a connection to one server. The other
// connections remain free for reads while the server holds writes back, as it does in a failover.
const parallelRenewals = 4

// renewalStep sends one write of a renewal. If other renewals are running, it waits for its turn, at most
// for maxWait. It does not retry a failed command, because the read that caused the renewal is waiting.
func renewalStep[V any](
	ctx context.Context, b *budget, key string, maxWait time.Duration, send func(context.Context) (V, error),
) (V, error) {
	type result struct {
		value V
		err   error // returned as a value, because Retry would try again after an error
	}
	stored, _ := b.renewals.LoadOrStore(b.calls.Server(key), make(chan struct{}, parallelRenewals))
	semaphore := stored.(chan struct{})
	r, err := rediscall.Retry(ctx, b.calls, key, func(ctx context.Context) (result, error) {
		select {
		case semaphore <- struct{}{}:
			defer func() { <-semaphore }()
			value, err := send(ctx)
			return result{value, err}, nil
		case <-time.After(maxWait):
			return result{err: errors.New("too many renewals are waiting for Redis")}, nil
		case <-ctx.Done():
			return result{}, ctx.Err()
		}
	})
	return r.value, cmp.Or(err, r.err)
}
