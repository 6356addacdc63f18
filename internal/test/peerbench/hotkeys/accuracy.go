package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit"
)

// accuracy returns two figures for each number of processes: the commands per call at half the limit,
// and the events allowed at twice the limit, relative to limiters without Prefetch.
func (b *benchmark) accuracy(ctx context.Context, a algorithm) (commands, allowed []float64, err error) {
	for _, processes := range []int{1, 10, 50} {
		under, err := b.offer(ctx, a, processes, ratelimit.PerSecond(b.rate*2), prefetch)
		if err != nil {
			return nil, nil, err
		}
		over, err := b.offer(ctx, a, processes, ratelimit.PerSecond(b.rate/2), prefetch, 0)
		if err != nil {
			return nil, nil, err
		}
		commands, allowed = append(commands, under[0].commands), append(allowed, over[0].allowed/over[1].allowed)
	}
	return commands, allowed, nil
}

// An outcome tells how many events a fleet allowed and how many commands it sent, for each call.
type outcome struct{ allowed, commands float64 }

// offer makes a fleet for each value of Prefetch, and gives all the same calls, at random times.
func (b *benchmark) offer(ctx context.Context, a algorithm, processes int, limit ratelimit.Limit, holds ...time.Duration) ([]outcome, error) {
	var fleets []*fleet
	for _, hold := range holds {
		f, err := b.newFleet(a, processes, limit, ratelimit.Options{Prefetch: hold, DenyCache: 1000})
		if err != nil {
			return nil, err
		}
		defer f.Close()
		for _, l := range f.limiters { // Loading a script and asking for the time are not part of the steady state.
			if _, err := l.Allow(ctx, "warm-up"); err != nil {
				return nil, err
			}
		}
		f.commands.Store(0)
		fleets = append(fleets, f)
	}

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// The calls begin with a window. They end early enough that the next run can begin with the next.
	next := time.Now().Truncate(time.Second).Add(time.Second)
	end := next.Add(time.Duration(b.seconds)*time.Second - 3*prefetch)
	allowed, calls := make([]atomic.Int64, len(fleets)), 0.0
	var all sync.WaitGroup
	for ; next.Before(end) && ctx.Err() == nil; calls++ {
		time.Sleep(time.Until(next))
		process := rand.IntN(processes)
		for i, f := range fleets {
			all.Go(func() {
				if r, err := f.limiters[process].Allow(ctx, "hot"); err != nil {
					fail(err)
				} else if r.Allowed {
					allowed[i].Add(1)
				}
			})
		}
		next = next.Add(time.Duration(rand.ExpFloat64() * float64(time.Second) / float64(b.rate)))
	}
	all.Wait()
	settle()
	outcomes := make([]outcome, len(fleets))
	for i, f := range fleets {
		outcomes[i] = outcome{float64(allowed[i].Load()) / calls, float64(f.commands.Load()) / calls}
	}
	return outcomes, context.Cause(ctx)
}
