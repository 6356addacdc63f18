package batch_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

const benchWorkers = 64

// An operation is one call of a worker.
type operation func(ctx context.Context, worker int) error

// BenchmarkGain alternates between a client with Batch and one without, on the kinds of connection
// that peerbench leaves out. The gain is the ratio of their throughputs.
func BenchmarkGain(b *testing.B) {
	server, process := redistest.Own(b)
	for _, target := range []struct{ name, url string }{
		{"one server", process.Addr},
		{"pipeline pool", process.Addr + "?pipeline_pool_size=10"},
		{"TLS proxy", "rediss://" + server.TLSProxy(b).Addr() + "?skip_verify=true"},
		{"cluster", redistest.ThreeMasters(b).Addrs[0]},
	} {
		b.Run(target.name+"/token bucket", func(b *testing.B) { measureGain(b, target.url, allow) })
		b.Run(target.name+"/session load", func(b *testing.B) { measureGain(b, target.url, load) })
	}
}

func measureGain(b *testing.B, url string, prepare func(*testing.B, redispatterns.Client) operation) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU())) // TestMain has lowered it
	connect := func() redispatterns.Client {
		c := redistest.Must[redis.UniversalClient](b)(redispatterns.Connect(b.Context(), url))
		b.Cleanup(func() { _ = c.Close() })
		return c
	}
	batching := connect()
	require.NoError(b, redispatterns.Batch(batching))
	plain, batched := prepare(b, connect()), prepare(b, batching)
	round(b, plain) // opens the connections
	round(b, batched)
	var without, with time.Duration
	for b.Loop() {
		without += round(b, plain)
		with += round(b, batched)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(without.Seconds()/with.Seconds(), "gain")
}

func round(b *testing.B, op operation) time.Duration {
	began := time.Now()
	var all sync.WaitGroup
	for worker := range benchWorkers {
		all.Go(func() {
			for range 30 {
				if err := redistest.Fresh(func(ctx context.Context) error { return op(ctx, worker) }); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return time.Since(began)
}

func allow(b *testing.B, c redispatterns.Client) operation {
	limit, opts := ratelimit.Limit{Events: 1_000_000, Per: time.Hour}, &ratelimit.Options{Timeout: redistest.Patience}
	limiter := redistest.Must[*ratelimit.Limiter](b)(ratelimit.NewTokenBucket(c, "bench", limit, opts))
	return func(ctx context.Context, worker int) error {
		_, err := limiter.Allow(ctx, key(worker))
		return err
	}
}

func load(b *testing.B, c redispatterns.Client) operation {
	store := redistest.Must[*session.Store[visitor]](b)(session.New[visitor](c, nil))
	var tokens [benchWorkers]string
	for i := range tokens {
		tokens[i] = redistest.Must[*session.Session[visitor]](b)(store.Start(b.Context(), visitor{key(i)})).Token()
	}
	return func(ctx context.Context, worker int) error {
		_, err := store.Load(ctx, tokens[worker])
		return err
	}
}
