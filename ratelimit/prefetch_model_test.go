package ratelimit_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Two processes with Prefetch make random calls. The model of the algorithm counts each event when it
// is allowed. It must have room for each, must be nearly full at each denial, and must agree with Redis
// once the refunds have arrived.
func TestPrefetchAgainstModels(t *testing.T) {
	t.Parallel()
	fixed := func() model { return &windowModel{counts: map[int64]int{}, overdrawn: map[int64]bool{}} }
	counter := func() model { return &windowModel{slides: true, counts: map[int64]int{}, overdrawn: map[int64]bool{}} }
	perSecond, daily := ratelimit.PerSecond(500), ratelimit.Daily(500, nil)
	const held = 2 * 5 // by both processes
	for name, kind := range map[string]struct {
		build  constructor
		limit  ratelimit.Limit
		model  model
		excess int
	}{
		"fixed window":    {algorithms["fixed window"], perSecond, fixed(), 0},
		"calendar":        {algorithms["fixed window"], daily, fixed(), 0},
		"calendar rules":  {algorithms["rules"], daily, fixed(), 0},
		"anchored window": {algorithms["anchored window"], perSecond, &anchoredModel{}, 0},
		"sliding counter": {algorithms["sliding counter"], perSecond, counter(), 0},
		"token bucket":    {algorithms["token bucket"], perSecond, &bucketModel{}, held},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFleet(t, kind.build, kind.limit, func(t *testing.T, f fleet) {
				random, m, limit := rand.New(rand.NewPCG(redistest.FirstSeed(), 0)), kind.model, kind.limit
				processes := []*ratelimit.Limiter{f.process(ratelimit.Options{}), f.process(ratelimit.Options{})}
				redistest.Sleep(24*time.Hour - 300*time.Millisecond) // Every window ends at midnight.
				prefetched, denied := 0, 0
				for range 500 {
					if random.IntN(40) == 0 {
						redistest.Sleep(time.Duration(random.IntN(120)) * time.Millisecond)
					}
					n, now := []int{1, 1, 1, 2, 3, 20}[random.IntN(6)], time.Now().UnixMicro()
					r := take(t, processes[random.IntN(2)], "u", n)
					if !r.Allowed {
						denied++
						require.False(t, m.fits(now, limit, n+held), "denied %d with %d used", n, m.used(now, limit))
						continue
					}
					require.True(t, m.fits(now, limit, n-kind.excess), "allowed %d with %d used", n, m.used(now, limit))
					m.add(now, limit, n)
					if r.Source == ratelimit.FromPrefetch {
						prefetched++
					}
				}
				require.Positive(t, prefetched)
				require.Positive(t, denied)
				redistest.Sleep(hold)
				require.InDelta(t, m.used(time.Now().UnixMicro(), limit), f.counted(), float64(kind.excess))
			})
		})
	}
}

// Several processes use up a quota while requests and replies get lost or are late, contexts end and
// LimitFor changes its mind. Redis must have counted every event that was allowed.
func TestPrefetchWithRandomFaults(t *testing.T) { redistest.Seeds(t, runPrefetchFaults) }

func runPrefetchFaults(t *testing.T, s *redistest.Server, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(algorithms)), func(name string) bool { return name == "sliding window" })
	name, faults, limit := names[random.IntN(len(names))], random.Float64()/10, perCentury(400)
	if name == "fixed window" || name == "rules" {
		limit = ratelimit.Monthly(400, nil)
	}
	lower := limit
	lower.Events = 200
	var allowed atomic.Int64
	var callers sync.WaitGroup
	for i := range uint64(2) {
		chaos := redistest.NewChaos(s.Client(t, redistest.ObeyContext), seed+i, faults)
		var p plan
		opts := p.options()
		opts.Prefetch, opts.Timeout, opts.DenyCache = hold, 500*time.Millisecond, 10
		l := must(t)(algorithms[name](chaos, "x", limit, opts))
		for j := range uint64(3) {
			random := rand.New(rand.NewPCG(seed, 1+3*i+j))
			callers.Go(func() {
				for range 70 {
					time.Sleep(time.Duration(random.Int64N(int64(5 * time.Millisecond))))
					if random.IntN(20) == 0 {
						p.set([]ratelimit.Limit{limit, limit, lower}[random.IntN(3)])
					}
					ctx, cancel := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(50*time.Millisecond))))
					n := 1 + random.IntN(2)
					if r, _ := l.AllowN(ctx, "u", n); r.Allowed {
						allowed.Add(int64(n))
					}
					cancel()
				}
			})
		}
		defer chaos.Settle()
		defer chaos.Calm()
	}
	callers.Wait()
	redistest.Sleep(time.Minute)
	r := peek(t, must(t)(algorithms[name](client(t, s), "x", limit, nil)), "u")
	require.LessOrEqual(t, int(allowed.Load()), r.Limit-r.Remaining, name)
}

// Ten processes get 200 calls a second each, in virtual time. Under the limit they send few commands,
// and at twice the limit they allow nearly as much as the model of an exact limiter.
func TestPrefetchSavesCommandsAndLosesLittle(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	for name, newModel := range map[string]func() model{
		"fixed window":    func() model { return &windowModel{counts: map[int64]int{}} },
		"sliding counter": func() model { return &windowModel{slides: true, counts: map[int64]int{}} },
		"token bucket":    func() model { return &bucketModel{} },
	} {
		offer := func(limit ratelimit.Limit) (commandsPerCall, allowedShare float64) {
			inFleet(t, algorithms[name], limit, func(t *testing.T, f fleet) {
				const calls = 5400
				var processes [10]*ratelimit.Limiter
				for i := range processes {
					processes[i] = f.process(ratelimit.Options{DenyCache: 10})
				}
				random, exact, commands := rand.New(rand.NewPCG(1, 0)), newModel(), redistest.Count(f.c)
				var allowed, due float64
				for range calls {
					redistest.Sleep(time.Duration(random.ExpFloat64()*500) * time.Microsecond)
					if now := time.Now().UnixMicro(); exact.fits(now, limit, 1) {
						exact.add(now, limit, 1)
						due++
					}
					if take(t, processes[random.IntN(len(processes))], "u", 1).Allowed {
						allowed++
					}
				}
				commandsPerCall, allowedShare = float64(commands.Trips())/calls, allowed/due
			})
			return commandsPerCall, allowedShare
		}
		commands, _ := offer(ratelimit.PerSecond(4000))
		_, allowed := offer(ratelimit.PerSecond(1000))
		t.Logf("%s: %.3f commands per call, %.3f allowed", name, commands, allowed)
		assert.LessOrEqual(t, commands, 0.15, name)
		assert.GreaterOrEqual(t, allowed, 0.985, name)
	}
}
