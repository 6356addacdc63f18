package ratelimit_test

import (
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // The first collection only moves the contents of each sync.Pool aside.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// With REDISPATTERNS_LARGE=1, there are twice as many keys as the table of recent counters holds. The
// test is not parallel, because it measures the heap and displaces the entries of other tests.
func TestFixedWindowWithManyKeys(t *testing.T) {
	redistest.Slow(t)
	keys := 10_000
	if redistest.Large() {
		keys = 1_000_000
	}
	s, _ := redistest.Own(t)
	c := client(t, s)
	batched := client(t, s)
	require.NoError(t, redispatterns.Batch(batched))
	l := must(t)(algorithms["fixed window"](batched, "x", perCentury(2), nil))
	round := func(allowed bool, remaining int) {
		const callers = 64
		var wg sync.WaitGroup
		for first := range callers {
			wg.Go(func() {
				for i := first; i < keys; i += callers {
					if r, err := l.Allow(ctx, strconv.Itoa(i)); err != nil || r.Allowed != allowed || r.Remaining != remaining {
						t.Errorf("key %d: %+v, %v", i, r, err)
						return
					}
				}
			})
		}
		wg.Wait()
	}
	before := liveHeap()
	round(true, 1)
	round(true, 0)
	round(false, 0)
	require.NoError(t, batched.Close()) // frees the buffers of its connections
	require.Less(t, liveHeap()-before, int64(1<<20))
	runtime.KeepAlive(l)
	require.Contains(t, c.Info(ctx, "keyspace").Val(), fmt.Sprintf("keys=%d,expires=%[1]d,", keys))
}

// The test is not parallel, because it measures the heap.
func TestFixedWindowWithALimiterForEachRequest(t *testing.T) {
	c, name := client(t, redistest.Real(t)), redistest.ID()
	const keys, limit = 100, 3
	round := func(event int) {
		for i := range keys {
			r := take(t, must(t)(algorithms["fixed window"](c, name, perCentury(limit), nil)), strconv.Itoa(i), 1)
			require.Equal(t, event <= limit, r.Allowed)
			require.Equal(t, max(limit-event, 0), r.Remaining)
		}
	}
	round(1)
	before := liveHeap()
	for event := 2; event <= 10; event++ {
		round(event)
	}
	require.Less(t, liveHeap()-before, int64(1<<20), "900 limiters take more than that")

	counters := c.Keys(ctx, "ratelimit:"+name+":*").Val()
	require.Len(t, counters, keys)
	for _, counter := range counters {
		require.Positive(t, c.PTTL(ctx, counter).Val())
	}
}
