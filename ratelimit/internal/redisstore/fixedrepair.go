package redisstore

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
)

// maxRepairs bounds a repairQueue. Further counters are not repaired.
const maxRepairs = 10_000

// A repairQueue lists the counters on one server that an INCRBY may have created without a TTL. No
// later request would set that TTL, because the window may have ended. While the queue is not empty,
// one goroutine works on its first counter.
type repairQueue struct {
	mu       sync.Mutex
	counters []fixedCounter
}

// repairLater sets the TTL of a counter in the background.
func (f *fixedWindow) repairLater(c fixedCounter) {
	q := f.repairs.At(f.client.Server(c.key))
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.counters) == maxRepairs {
		return
	}
	q.counters = append(q.counters, c)
	if len(q.counters) == 1 {
		go func() {
			for ok := true; ok; c, ok = q.next() {
				f.repair(c)
			}
		}()
	}
}

// next removes the first counter, and returns the following one if there is one.
func (q *repairQueue) next() (fixedCounter, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.counters) == 1 {
		q.counters = nil
		return fixedCounter{}, false
	}
	q.counters = q.counters[1:]
	return q.counters[0], true
}

// repair runs fixedrepair.lua until Redis has answered or the client is closed. It waits while the
// circuit breaker is open. Its own failures do not open the breaker, because they delay no caller.
func (f *fixedWindow) repair(c fixedCounter) {
	keys, args := script.Keys{c.key}, []any{c.ttlMillis() + lateMargin.Milliseconds()}
	for ; ; time.Sleep(probePause) {
		if _, err := f.call(c.key, idempotent); err != nil {
			continue
		}
		_, err := fixedRepairScript.run(context.Background(), f.client, idempotent, keys, args)
		if redis.HasErrorPrefix(err, "MISCONF ") { // Redis accepts writes again once a snapshot succeeds.
			continue
		}
		if err == nil || rediscall.IsPermanent(err) || errors.Is(err, redis.ErrClosed) {
			return
		}
		if rediscall.IsSimulated(err) { // A goroutine that is still asleep would crash a user's synctest bubble.
			return
		}
	}
}
