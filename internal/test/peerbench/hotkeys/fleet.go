package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

const goroutines = 64

type algorithm struct {
	name  string
	build func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error)
}

// These are the indexes of the algorithms that redis_rate and ulule/limiter have too.
const (
	tokenBucket = iota
	fixedWindow
)

var algorithms = []algorithm{
	tokenBucket: {"token bucket", ratelimit.NewTokenBucket},
	fixedWindow: {"fixed window", ratelimit.NewFixedWindow},
	{"sliding counter", ratelimit.NewSlidingCounter},
}

func (b *benchmark) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: b.addr, ContextTimeoutEnabled: true, PoolSize: goroutines})
}

// A fleet simulates processes that share a limit. Each has a Limiter of its own, and all use one client
// with Batch.
type fleet struct {
	*redis.Client
	limiters []*ratelimit.Limiter
	commands atomic.Int64
}

func (b *benchmark) newFleet(a algorithm, processes int, limit ratelimit.Limit, opts ratelimit.Options) (*fleet, error) {
	f, name := &fleet{Client: b.client()}, redistest.ID()[:8]
	opts.Timeout = 10 * time.Second
	err := redispatterns.Batch(f.Client)
	for i := 0; i < processes && err == nil; i++ {
		var l *ratelimit.Limiter
		l, err = a.build(f, name, limit, &opts)
		f.limiters = append(f.limiters, l)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", a.name, err)
	}
	return f, nil
}

// Process counts the commands of the limiters, also those that Batch sends together.
func (f *fleet) Process(ctx context.Context, cmd redis.Cmder) error {
	f.commands.Add(1)
	return f.Client.Process(ctx, cmd)
}

// allow asks the first process.
func (f *fleet) allow(ctx context.Context, key string) (bool, error) {
	r, err := f.limiters[0].Allow(ctx, key)
	return r.Allowed, err
}

// settle waits until the held events have been refunded.
func settle() { time.Sleep(prefetch * 3 / 2) }
