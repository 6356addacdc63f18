package ratelimit_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// costs are the budgets for the allocations of a decision with a fresh context: two more than measured.
var costs = map[string]struct{ allowed, denied, looked float64 }{
	"fixed window":    {24, 27, 27}, // a denial needs three fewer during a flood
	"anchored window": {27, 27, 27},
	"sliding window":  {29, 28, 28},
	"sliding counter": {28, 27, 27},
	"token bucket":    {29, 28, 28},
	"rules":           {30, 29, 29},
	"rule of bucket":  {30, 29, 29},
}

func TestCosts(t *testing.T) {
	if redistest.Race {
		t.Skip("allocations are not counted under the race detector")
	}
	for name, build := range algorithms {
		most, ok := costs[name]
		require.True(t, ok, name)
		c := redistest.Real(t).Client(t, obeys, unhurried)
		free, tight := must(t)(build(c, "x", perCentury(10_000), nil)), must(t)(build(c, "y", perCentury(1), nil)) // their Timeout is a minute
		key, full := redistest.ID(), redistest.ID()
		take(t, tight, full, 1)
		for _, call := range []struct {
			name string
			most float64
			run  func(context.Context, string) (ratelimit.Result, error)
			key  string
		}{
			{"allowed", most.allowed, free.Allow, key}, {"denied", most.denied, tight.Allow, full}, {"looked", most.looked, free.Peek, key},
		} {
			got := redistest.Allocs(t, func() error {
				return redistest.Fresh(func(ctx context.Context) error { return second(call.run(ctx, call.key)) })
			})
			if got > call.most {
				t.Errorf("%s, %s: %v allocations, at most %v", name, call.name, got, call.most)
			}
		}
	}
}

// A denial from memory costs no allocation.
func TestDenyCacheCosts(t *testing.T) {
	if redistest.Race {
		t.Skip("allocations are not counted under the race detector")
	}
	c := client(t, redistest.Real(t))
	for name, build := range algorithms {
		l, key := must(t)(build(c, "x"+redistest.ID(), perCentury(1), &ratelimit.Options{DenyCache: 10})), redistest.ID()
		take(t, l, key, 1)
		most := 0.0
		if name == "rules" || name == "rule of bucket" {
			most = 1 // its Rules
		}
		require.LessOrEqual(t, redistest.Allocs(t, func() error { _, err := l.Allow(ctx, key); return err }), most, name)
	}
}

func TestMemory(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Real(t))
	for name, most := range map[string]int64{"token bucket": 130, "sliding counter": 120, "anchored window": 120, "fixed window": 120, "sliding window": 128 * 25} {
		prefix := redistest.ID()
		take(t, must(t)(algorithms[name](c, "x", perCentury(1_000_000), &ratelimit.Options{Prefix: prefix})), "user42", 128)
		keys := c.Keys(ctx, prefix+"*").Val()
		require.Len(t, keys, 1)
		require.LessOrEqual(t, c.MemoryUsage(ctx, keys[0]).Val(), most+int64(len(prefix)), name)
	}
}

func BenchmarkAllow(b *testing.B) {
	for name, build := range algorithms {
		b.Run(name, func(b *testing.B) {
			limit := perCentury(100_000_000)
			if name == "sliding window" {
				limit = ratelimit.PerSecond(100)
			}
			l, key := must(b)(build(redistest.Real(b).Client(b, obeys, unhurried), "x", limit, nil)), redistest.ID()
			b.ReportAllocs()
			for b.Loop() {
				if err := redistest.Fresh(func(ctx context.Context) error { return second(l.Allow(ctx, key)) }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkDenied(b *testing.B) {
	for name, build := range algorithms {
		b.Run(name, func(b *testing.B) {
			l, key := must(b)(build(redistest.Real(b).Client(b, obeys, unhurried), "x", perCentury(10), nil)), redistest.ID()
			take(b, l, key, 10)
			b.ReportAllocs()
			for b.Loop() {
				var r ratelimit.Result
				err := redistest.Fresh(func(ctx context.Context) (err error) { r, err = l.Allow(ctx, key); return err })
				if err != nil || r.Allowed {
					b.Fatal(r, err)
				}
			}
		})
	}
}

// BenchmarkByHand is what the others are compared with.
func BenchmarkByHand(b *testing.B) {
	c, key := redistest.Real(b).Client(b, obeys, unhurried), redistest.ID()
	b.ReportAllocs()
	for b.Loop() {
		if err := redistest.Fresh(func(ctx context.Context) error { return c.Incr(ctx, key).Err() }); err != nil {
			b.Fatal(err)
		}
	}
}
