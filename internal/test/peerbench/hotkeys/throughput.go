package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/ulule/limiter/v3"
	ululeredis "github.com/ulule/limiter/v3/drivers/store/redis"

	"github.com/redispatterns/redispatterns/ratelimit"
)

const (
	perMinute = 1_200_000_000 // No contender reaches this limit.
	coldKeys  = 100_000
)

// A contender is a limiter with its keys, and its calls a second in each round.
type contender struct {
	allow func(ctx context.Context, key string) (bool, error)
	keys  []string
	rates []float64
}

// A speedup has the throughput of an algorithm with Prefetch relative to that without.
type speedup struct{ hot, cold float64 }

// peerSpeeds has the throughput of other libraries on a hot key, relative to the same algorithm with
// Batch alone.
type peerSpeeds struct{ redisRate, ulule float64 }

// throughput lets all contenders take turns, and returns a speedup for each algorithm.
func (b *benchmark) throughput(ctx context.Context) (peerSpeeds, []speedup, error) {
	hot, cold := []string{"hot"}, make([]string, coldKeys)
	for i := range cold {
		cold[i] = strconv.Itoa(i)
	}
	plain := b.client()
	defer plain.Close()
	store, err := ululeredis.NewStore(plain)
	if err != nil {
		return peerSpeeds{}, nil, err
	}
	buckets, windows := redis_rate.NewLimiter(plain), limiter.New(store, limiter.Rate{Limit: perMinute, Period: time.Minute})
	redisRate := &contender{keys: hot, allow: func(ctx context.Context, key string) (bool, error) {
		r, err := buckets.Allow(ctx, key, redis_rate.PerMinute(perMinute))
		return err == nil && r.Allowed > 0, err
	}}
	ulule := &contender{keys: hot, allow: func(ctx context.Context, key string) (bool, error) {
		r, err := windows.Get(ctx, key)
		return !r.Reached, err
	}}

	all := []*contender{redisRate, ulule}
	pairs := make([]struct{ hot, cold [2]*contender }, len(algorithms)) // without Prefetch, and with it
	for i, a := range algorithms {
		for j, hold := range []time.Duration{0, prefetch} {
			f, err := b.newFleet(a, 1, ratelimit.PerMinute(perMinute), ratelimit.Options{Prefetch: hold})
			if err != nil {
				return peerSpeeds{}, nil, err
			}
			defer f.Close()
			pairs[i].hot[j], pairs[i].cold[j] = &contender{allow: f.allow, keys: hot}, &contender{allow: f.allow, keys: cold}
		}
		all = slices.Concat(all, pairs[i].hot[:], pairs[i].cold[:])
	}
	defer settle()
	for range b.rounds {
		for _, c := range all {
			if err := c.run(ctx, b.turn); err != nil {
				return peerSpeeds{}, nil, err
			}
		}
		slices.Reverse(all) // Nobody always follows the same contender.
	}

	var speedups []speedup
	for _, p := range pairs {
		speedups = append(speedups, speedup{p.hot[1].relativeTo(p.hot[0]), p.cold[1].relativeTo(p.cold[0])})
	}
	return peerSpeeds{redisRate.relativeTo(pairs[tokenBucket].hot[0]), ulule.relativeTo(pairs[fixedWindow].hot[0])}, speedups, nil
}

// run calls the limiter from all goroutines for one turn. Each has a context that can be canceled.
func (c *contender) run(ctx context.Context, turn time.Duration) error {
	var calls atomic.Int64
	var isOver atomic.Bool
	var all sync.WaitGroup
	errs, began := make([]error, goroutines), time.Now()
	for i := range goroutines {
		all.Go(func() {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			var n int64
			for ; (n == 0 || !isOver.Load()) && errs[i] == nil; n++ {
				if allowed, err := c.allow(ctx, c.keys[rand.IntN(len(c.keys))]); err != nil {
					errs[i] = err
				} else if !allowed {
					errs[i] = errors.New("a call under the limit was denied")
				}
			}
			calls.Add(n)
		})
	}
	time.Sleep(turn)
	isOver.Store(true)
	all.Wait()
	c.rates = append(c.rates, float64(calls.Load())/time.Since(began).Seconds())
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// relativeTo returns the median over the rounds of the ratio of two throughputs.
func (c *contender) relativeTo(reference *contender) float64 {
	ratios := make([]float64, len(c.rates))
	for i, rate := range c.rates {
		ratios[i] = rate / reference.rates[i]
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}
