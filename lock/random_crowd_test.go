package lock_test

// This file has the parts of TestRandomFaults in which many callers wait for one lock.

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redispatterns/redispatterns/lock"
)

// crowd is more callers than one process keeps in the queue in Redis.
const crowd = 110

// startCrowd lets a crowd of one process wait for a mutex while the faults continue.
func (w *world) startCrowd(random *rand.Rand) {
	p, name := w.anyProcess(random), mutexes[random.IntN(len(mutexes))]
	for range crowd {
		w.callers.Go(func() {
			lease, err := p.locks.Mutex(name).Lock(ctx)
			if err != nil {
				return
			}
			beliefs := []*belief{{lock: name}}
			w.believe(p, lease.Context(ctx), beliefs)
			time.Sleep(time.Millisecond)
			w.forget(beliefs)
			_ = lease.Release(ctx)
		})
	}
}

// maxIdle is how long a wanted lock may stay without a holder while nothing fails. A hand-over takes a few
// requests of at most a millisecond each. A waiter that is not woken waits up to a second for its next poll.
const maxIdle = 20 * time.Millisecond

// checkHandOvers lets a crowd of one process and some callers of the others want one lock at once. Polls
// would get them all through in the end, so only the time without a holder shows a missed wake-up.
func (w *world) checkHandOvers(random *rand.Rand) {
	time.Sleep(time.Second) // broken subscriptions reconnect
	var (
		callers   sync.WaitGroup
		mu        sync.Mutex
		holders   int
		idleSince = time.Now()
		longest   time.Duration
	)
	addHolders := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		if holders == 0 {
			longest = max(longest, time.Since(idleSince))
		}
		holders, idleSince = holders+n, time.Now()
	}
	crowded := w.anyProcess(random)
	// With short holds the queue in Redis runs empty between two periodic polls. With long ones, such polls
	// meet hand-overs.
	meanHold := []time.Duration{time.Millisecond, 20 * time.Millisecond}[random.IntN(2)]
	for i := range crowd + 20 {
		p, heir := crowded, w.anyProcess(random).locks.Mutex("calm")
		if i >= crowd {
			p = w.anyProcess(random)
		}
		m := p.locks.Mutex("calm").WithTTL(longTTL) // no message announces an expiry, so there must be none
		acquire, release := m.Lock, func(lease *lock.Lease) error { return lease.Release(ctx) }
		switch random.IntN(6) {
		case 0:
			acquire = p.locks.RWMutex("calm").WithTTL(longTTL).RLock
		case 1:
			acquire = p.locks.Semaphore("calm", 2).WithTTL(longTTL).Acquire
		case 2:
			release = func(lease *lock.Lease) error { return heir.Release(ctx, lease.Token()) }
		case 3:
			release = func(lease *lock.Lease) error {
				adopted, err := heir.Adopt(ctx, lease.Token())
				if err != nil {
					return err
				}
				return adopted.Release(ctx)
			}
		}
		hold := time.Duration(random.ExpFloat64() * float64(meanHold))
		callers.Go(func() {
			lease, err := acquire(short(w.t, time.Minute))
			if !assert.NoError(w.t, err) {
				return
			}
			addHolders(1)
			time.Sleep(hold)
			addHolders(-1)
			assert.NoError(w.t, release(lease))
		})
	}
	callers.Wait()
	assert.LessOrEqual(w.t, longest, maxIdle, "a wanted lock was idle")
}
