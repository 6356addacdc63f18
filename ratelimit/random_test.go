package ratelimit_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Several processes use one limiter in virtual time. Meanwhile requests and replies get lost or are
// late, and contexts end. The limit must hold in each run, and all of it must be there in the end.
func TestRandomFaults(t *testing.T) { redistest.Seeds(t, runFaults) }

// An admission is an event that was allowed at some time between the beginning and the end of a call.
type admission struct {
	from, to time.Duration // since the epoch
	cost     int
}

// most has, for each algorithm, a function that returns how much the limit certainly admitted around an
// event, and how much it may admit then.
var most = map[string]func(all []*admission, a *admission, limit ratelimit.Limit) (got, allowed int){
	"fixed window":    inWindow,
	"sliding counter": inWindow,
	"sliding window": func(all []*admission, a *admission, limit ratelimit.Limit) (got, allowed int) {
		return sum(all, a.to-limit.Per+2*time.Microsecond, a.from) + a.cost, limit.Events // Redis counts whole microseconds
	},
	// A lost reply can start a window unseen. But any period overlaps at most two windows.
	"anchored window": func(all []*admission, a *admission, limit ratelimit.Limit) (got, allowed int) {
		return sum(all, a.to-limit.Per, a.from) + a.cost, 2 * limit.Events
	},
	"token bucket":   inBucket,
	"rules":          inWindow,
	"rule of bucket": inBucket,
}

func inBucket(all []*admission, a *admission, limit ratelimit.Limit) (got, allowed int) {
	const past = 3 * time.Second
	return sum(all, a.from-past, a.from) + a.cost, limit.Events + int(int64(a.to-a.from+past)*int64(limit.Events)/int64(limit.Per))
}

// inWindow leaves out a second at both ends of the window, because a process estimates the time.
func inWindow(all []*admission, a *admission, limit ratelimit.Limit) (got, allowed int) {
	begin := a.from / limit.Per * limit.Per
	return sum(all, begin+time.Second, begin+limit.Per-time.Second), limit.Events
}

// sum returns the cost of the events that were certainly allowed between two times.
func sum(all []*admission, from, to time.Duration) (cost int) {
	for _, a := range all {
		if a.from >= from && a.to < to {
			cost += a.cost
		}
	}
	return cost
}

func runFaults(t *testing.T, s *redistest.Server, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	limit := ratelimit.Limit{Events: 1 + random.IntN(20), Per: time.Duration(5+random.IntN(20)) * time.Second}
	name := slices.Sorted(maps.Keys(most))[random.IntN(len(most))]
	faults := random.Float64() / 2

	var mu sync.Mutex // guards admitted
	var admitted []*admission
	var processes sync.WaitGroup
	sinceEpoch := func() time.Duration { return time.Duration(time.Now().UnixNano()) }
	end := time.Now().Add(10 * limit.Per)
	for i := range uint64(4) {
		chaos := redistest.NewChaos(s.Client(t, redistest.ObeyContext), seed+i, faults)
		l := must(t)(algorithms[name](chaos, "x", limit, &ratelimit.Options{Timeout: 500 * time.Millisecond}))
		random := rand.New(rand.NewPCG(seed, i+1))
		processes.Go(func() {
			defer chaos.Settle()
			for time.Now().Before(end) {
				time.Sleep(time.Duration(random.ExpFloat64() * float64(limit.Per) / float64(limit.Events)))
				ctx, cancel := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(2*time.Second))))
				a := &admission{from: sinceEpoch(), cost: 1 + random.IntN(2)}
				var r ratelimit.Result
				var err error
				switch random.IntN(4) {
				case 0:
					time.AfterFunc(time.Duration(random.Int64N(int64(2*time.Second))), cancel)
					r, err = l.WaitN(ctx, "key", a.cost)
				case 1:
					a.cost, r, err = l.AllowAtMost(ctx, "key", 1+random.IntN(limit.Events+2))
				default:
					r, err = l.AllowN(ctx, "key", a.cost)
				}
				a.to = sinceEpoch()
				if err == nil && r.Allowed {
					// A bucket also gives back what it has refilled, so it could admit more.
					if !strings.Contains(name, "bucket") && random.IntN(4) == 0 {
						a.cost = 0
						_ = r.Refund(ctx)
					}
					mu.Lock()
					admitted = append(admitted, a)
					mu.Unlock()
				}
				cancel()
			}
		})
	}
	processes.Wait()

	for _, a := range admitted {
		got, allowed := most[name](admitted, a, limit)
		require.LessOrEqual(t, got, allowed, "%s of %+v around %+v", name, limit, a)
	}
	time.Sleep(3*limit.Per - sinceEpoch()%limit.Per) // the beginning of a window
	calm := must(t)(algorithms[name](client(t, s), "x", limit, nil))
	require.Equal(t, limit.Events, peek(t, calm, "key").Remaining, name)
}
