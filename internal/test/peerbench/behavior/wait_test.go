package behavior_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A call waits for n events, until a deadline.
type call struct {
	at, patience time.Duration
	cost         int
}

type outcome struct {
	passed bool
	after  time.Duration // since the start
}

// TestWait makes random calls of Limiter.Wait and of golang.org/x/time/rate, which works in one
// process. Both must allow the same calls at the same time, and reject the others immediately.
func TestWait(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		calls, at := make([]call, 60), time.Duration(0)
		for i := range calls {
			// No call arrives at the very moment when a queued one reserves. It could miss that
			// reservation, and would then be rejected only at its turn.
			at += time.Duration(1+random.IntN(150))*time.Millisecond + 7*time.Microsecond
			calls[i] = call{at, time.Duration(50+random.IntN(3000)) * time.Millisecond, 1 + random.IntN(4)}
		}
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			ours, err := ratelimit.NewTokenBucket(s.Client(t, func(o *redis.Options) { o.PoolSize = 200 }), "x", ratelimit.Limit{Events: 10, Per: time.Second, Burst: 5}, nil)
			require.NoError(t, err)
			theirs := rate.NewLimiter(10, 5)
			_, err = ours.Peek(context.Background(), "u")
			require.NoError(t, err)
			time.Sleep(time.Second)
			got := run(calls, func(ctx context.Context, n int) error { _, err := ours.WaitN(ctx, "u", n); return err })
			time.Sleep(time.Minute)
			want := run(calls, theirs.WaitN)
			for i := range calls {
				require.Equal(t, want[i].passed, got[i].passed, "seed %d, call %d: %+v", seed, i, calls[i])
				require.InDelta(t, want[i].after, got[i].after, float64(2*time.Millisecond), "seed %d, call %d: %+v", seed, i, calls[i])
			}
		})
	}
}

func run(calls []call, wait func(context.Context, int) error) []outcome {
	outcomes, began := make([]outcome, len(calls)), time.Now()
	var wg sync.WaitGroup
	for i, c := range calls {
		wg.Go(func() {
			time.Sleep(c.at)
			ctx, cancel := context.WithTimeout(context.Background(), c.patience)
			defer cancel()
			err := wait(ctx, c.cost)
			outcomes[i] = outcome{err == nil, time.Since(began)}
		})
	}
	wg.Wait()
	return outcomes
}
