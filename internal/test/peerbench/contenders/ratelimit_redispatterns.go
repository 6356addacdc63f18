package contenders

import (
	"context"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func init() {
	for _, algorithm := range []struct {
		name, note string
		make       newLimiter
		family     *[]bench.Contender[bench.LimiterConfig, bench.Limiter]
	}{
		{"FixedWindow", "the windows are those of the server's clock", ratelimit.NewFixedWindow, &bench.Windows},
		{"AnchoredWindow", "a window begins with a key's first event, as in ulule/limiter", ratelimit.NewAnchoredWindow, &bench.Windows},
		{"SlidingCounter", "two windows, the one before weighted", ratelimit.NewSlidingCounter, &bench.Windows},
		{"TokenBucket", "GCRA by the server's clock", ratelimit.NewTokenBucket, &bench.Buckets},
		{"SlidingWindow", "an exact log in a sorted set: it keeps every request of the window", ratelimit.NewSlidingWindow, &bench.Windows},
		{"Rules", "a token bucket and a sliding counter in one call", twoRules, &bench.Buckets},
	} {
		name := bench.Ours + " " + algorithm.name
		bench.Register(algorithm.family, bench.Contender[bench.LimiterConfig, bench.Limiter]{
			Name: name, Note: algorithm.note, New: algorithm.make.on(algorithm.name, plain, nil),
		}, bench.Contender[bench.LimiterConfig, bench.Limiter]{
			Name: name + bench.WithBatch, Merges: true, New: algorithm.make.on(algorithm.name, batching, nil),
		}, bench.Contender[bench.LimiterConfig, bench.Limiter]{
			Name: name + bench.WithNewClient, New: algorithm.make.on(algorithm.name, newClient(), nil),
		})
	}
	fixed := newLimiter(ratelimit.NewFixedWindow)
	bench.Register(&bench.Windows, bench.Contender[bench.LimiterConfig, bench.Limiter]{
		Name: bench.Ours + " FixedWindow, DenyCache",
		Note: "this process remembers whom it denied, for a second at most",
		New:  fixed.on("FixedWindow", plain, &ratelimit.Options{DenyCache: 10_000}),
	})
}

// twoRules enforces one limit by two algorithms.
func twoRules(db redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
	return ratelimit.NewRules(db, name, []ratelimit.Rule{
		{Name: "burst", Limit: limit, Algorithm: ratelimit.TokenBucket},
		{Name: "quota", Limit: limit, Algorithm: ratelimit.SlidingCounter},
	}, opts)
}

type newLimiter func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error)

func (f newLimiter) on(name string, open connect, opts *ratelimit.Options) func(bench.LimiterConfig) (bench.Limiter, error) {
	return func(c bench.LimiterConfig) (bench.Limiter, error) {
		db, close, err := open(c.Conn)
		if err != nil {
			return nil, err
		}
		l, err := f(db, name, ratelimit.Limit{Events: c.Limit, Per: c.Period}, opts)
		return &ourLimiter{l, close}, err
	}
}

type ourLimiter struct {
	limits *ratelimit.Limiter
	close  func() error
}

func (l *ourLimiter) Close() error { return l.close() }

func (l *ourLimiter) Allow(ctx context.Context, key string) (bool, error) {
	r, err := l.limits.Allow(ctx, key)
	return r.Allowed, err
}
