package main

import (
	"context"
	"errors"
	"fmt"
	"math"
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

// A pair is one algorithm on the same keys, without and with Prefetch.
type pair struct{ without, with *contender }

// speeds has the contenders after all rounds. The pairs are in the order of algorithms.
type speeds struct {
	hot, cold        []pair
	redisRate, ulule *contender // on the hot key
}

// throughput lets all contenders take turns.
func (b *benchmark) throughput(ctx context.Context) (speeds, error) {
	hot, cold := []string{"hot"}, make([]string, coldKeys)
	for i := range cold {
		cold[i] = strconv.Itoa(i)
	}
	plain := b.client()
	defer plain.Close()
	store, err := ululeredis.NewStore(plain)
	if err != nil {
		return speeds{}, err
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

	result, all := speeds{redisRate: redisRate, ulule: ulule}, []*contender{redisRate, ulule}
	for _, a := range algorithms {
		var onHot, onCold []*contender
		for _, hold := range []time.Duration{0, prefetch} {
			f, err := b.newFleet(a, 1, ratelimit.PerMinute(perMinute), ratelimit.Options{Prefetch: hold})
			if err != nil {
				return speeds{}, err
			}
			defer f.Close()
			onHot, onCold = append(onHot, &contender{allow: f.allow, keys: hot}), append(onCold, &contender{allow: f.allow, keys: cold})
		}
		result.hot, result.cold = append(result.hot, pair{onHot[0], onHot[1]}), append(result.cold, pair{onCold[0], onCold[1]})
		all = slices.Concat(all, onHot, onCold)
	}
	defer settle()
	for range b.rounds {
		for _, c := range all {
			if err := c.run(ctx, b.turn); err != nil {
				return speeds{}, err
			}
		}
		slices.Reverse(all) // Nobody always follows the same contender.
	}
	return result, nil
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

// rate formats the median of the calls a second, with two significant digits.
func (c *contender) rate() string {
	median := slices.Sorted(slices.Values(c.rates))[len(c.rates)/2]
	unit := math.Pow(10, math.Floor(math.Log10(median))-1)
	return fmt.Sprintf("%.0f", math.Round(median/unit)*unit)
}

// gain formats the throughput with Prefetch relative to that without: the median over the rounds, and
// the quartiles, which show the noise.
func (p pair) gain() string {
	ratios := make([]float64, len(p.with.rates))
	for i, rate := range p.with.rates {
		ratios[i] = rate / p.without.rates[i]
	}
	slices.Sort(ratios)
	return fmt.Sprintf("%.2f (%.2f to %.2f)", ratios[len(ratios)/2], ratios[len(ratios)/4], ratios[len(ratios)*3/4])
}
