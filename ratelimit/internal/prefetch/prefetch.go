// Package prefetch counts events of hot keys ahead in Redis, and allows them from memory.
//
// A fetch asks Redis for a caller's events and some extra ones. The extra events are the key's stock. Later
// calls take from the stock, and what is left after Config.Hold is refunded. So every allowed event was
// counted first, at most Hold earlier and in the same window.
//
// A key has at most one of these at a time: a stock, a fetch in flight, or a refund in flight. A process
// therefore holds at most one stock, which is at most 1% of the limit; correct.go keeps that bound when
// costs are corrected. No call waits for another's fetch: it asks Redis as it would without this package.
//
// The number of keys is bounded. An idle Prefetcher keeps no key, timer or goroutine. The package may
// import only meter and quota.
package prefetch

import (
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

const (
	hotCalls = 8       // calls within one Hold that make a key hot
	maxKeys  = 1 << 14 // most cold keys that are tracked, and most hot ones; others are not prefetched
)

// A Counter counts events in Redis. Its calls must end within a timeout of its own.
type Counter interface {
	Decide(ctx context.Context, req meter.Request) (meter.Decision, error)
	Correct(ctx context.Context, c meter.Correction) error
	Reset(ctx context.Context, key string, limits []quota.Limit) error
}

// A Config has what a Prefetcher needs from its limiter.
type Config struct {
	Counter    Counter
	Rules      []meter.Rule
	Hold       time.Duration               // how long events may be held
	Refunded   func(key string, err error) // callback after each refund of unused events
	ErrNoReply error                       // error to wrap for a caller that leaves during its fetch
}

// A Prefetcher stands between a limiter and its Counter. It is safe for concurrent use.
type Prefetcher struct {
	config Config
	seed   maphash.Seed

	mu   sync.Mutex         // guards the maps, and the hotKeys and stocks in them
	cold map[uint64]uint8   // calls since the last tick, by hash of the key; nil while no tick is scheduled
	hot  map[string]*hotKey // hot keys
}

// A hotKey is the state of a hot key.
type hotKey struct {
	key                string
	calls, callsBefore int           // calls since the last tick, and in the period before
	remaining          int           // Remaining in the latest reply of Redis, or 0 after an error
	stock              *stock        // events that are held, or nil
	latest             *stock        // stock of the latest fetch, even while that is in flight
	busy               chan struct{} // channel that the fetch or refund in flight closes, or nil
	resets             int           // calls of Reset in flight
	pausedUntil        time.Time     // earliest start of the next fetch
}

func (k *hotKey) isInUse() bool { return k.stock != nil || k.busy != nil || k.resets > 0 }

// New returns a Prefetcher. It starts nothing.
func New(config Config) *Prefetcher { return &Prefetcher{config: config, seed: maphash.MakeSeed()} }

// Decide asks Redis about a request that Take has not served. If the key is hot, it asks for more
// events and keeps the rest.
func (p *Prefetcher) Decide(ctx context.Context, req meter.Request) (meter.Decision, error) {
	if req.Purpose != meter.Allowing {
		return p.config.Counter.Decide(ctx, req)
	}
	k, fetch := p.plan(req)
	if k == nil {
		return p.config.Counter.Decide(ctx, req)
	}
	if fetch != nil {
		d, err := p.await(ctx, fetch)
		if err != nil || d.Counted {
			return d, err
		}
		// The larger request was denied, but the caller's own events may still fit.
	}
	d, err := p.config.Counter.Decide(ctx, req)
	p.mu.Lock()
	k.remaining = d.Remaining
	p.mu.Unlock()
	if err == nil && !d.Counted {
		d = withMinWait(d, req.Limits, p.config.Hold)
	}
	return d, err
}

// A fetchFunc makes a fetch that plan has begun. It must be called once.
type fetchFunc func(context.Context) (meter.Decision, error)

// plan counts a call. It returns the state of the key if that is hot, and a fetch if one is due.
func (p *Prefetcher) plan(req meter.Request) (*hotKey, fetchFunc) {
	maxEvents := maxStock(req.Limits)
	p.mu.Lock()
	defer p.mu.Unlock()
	k := p.hot[req.Key]
	if k != nil && k.stock != nil && k.stock.left > maxEvents {
		// The limit was lowered. The pause keeps two limits that take turns from fetching and refunding
		// with every call.
		p.retireLocked(k)
		k.pausedUntil = time.Now().Add(p.config.Hold)
	}
	if req.N > maxEvents {
		return nil, nil
	}
	if p.cold == nil {
		p.cold = map[uint64]uint8{}
		time.AfterFunc(p.config.Hold, p.tick)
	}
	if k == nil {
		if !p.becomesHotLocked(req.Key) {
			return nil, nil
		}
		k = p.addLocked(req.Key)
		k.calls = hotCalls - 1
	}
	k.calls++
	calls := max(k.calls, k.callsBefore)
	if calls < hotCalls {
		return nil, nil
	}
	// A stock should be used up in half its time, and leave half of what remains to other processes.
	extra := req.N * min(calls/2, maxEvents/req.N, k.remaining/2/req.N)
	old := k.stock
	isNeeded := old == nil || (old.available() < req.N && slices.Equal(old.limits, req.Limits))
	if extra == 0 || !isNeeded || k.busy != nil || k.resets > 0 || time.Now().Before(k.pausedUntil) {
		return k, nil
	}
	s := &stock{limits: req.Limits, left: extra, budget: maxEvents}
	k.stock, k.latest, k.busy = nil, s, make(chan struct{})
	return k, func(ctx context.Context) (meter.Decision, error) { return p.fetch(ctx, k, old, s, req) }
}

// await runs a fetch, which continues even if ctx ends. If the caller could abort it, the reply
// would be lost, and the extra events could be neither used nor refunded.
func (p *Prefetcher) await(ctx context.Context, fetch fetchFunc) (meter.Decision, error) {
	if ctx.Done() == nil {
		return fetch(ctx)
	}
	var d meter.Decision
	done := make(chan error, 1)
	go func() {
		var err error
		d, err = fetch(context.WithoutCancel(ctx))
		done <- err
	}()
	select {
	case err := <-done:
		return d, err
	case <-ctx.Done():
		return meter.Decision{}, fmt.Errorf("%w: %w", p.config.ErrNoReply, ctx.Err())
	}
}

// becomesHotLocked counts a call for a cold key. It keeps only a hash, so cold keys cost no allocation.
func (p *Prefetcher) becomesHotLocked(key string) bool {
	hash := maphash.String(p.seed, key)
	calls := p.cold[hash]
	if calls >= hotCalls-1 {
		return len(p.hot) < maxKeys
	}
	if calls > 0 || len(p.cold) < maxKeys {
		p.cold[hash] = calls + 1
	}
	return false
}

func (p *Prefetcher) addLocked(key string) *hotKey {
	if p.hot == nil {
		p.hot = map[string]*hotKey{}
	}
	// The key may be part of a large string, such as a request body.
	k := &hotKey{key: strings.Clone(key), remaining: math.MaxInt}
	p.hot[k.key] = k
	return k
}

// tick begins a new period, and forgets the keys that had no call in the last. Without keys, it stops.
func (p *Prefetcher) tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, k := range p.hot {
		if k.calls == 0 && !k.isInUse() {
			delete(p.hot, key)
		}
		k.calls, k.callsBefore = 0, k.calls
	}
	if len(p.cold) == 0 && len(p.hot) == 0 {
		p.cold, p.hot = nil, nil
		return
	}
	clear(p.cold)
	time.AfterFunc(p.config.Hold, p.tick)
}

// Reset resets a key once this process holds none of its events. A fetch that overlapped the reset
// might hold events that Redis has forgotten, and a refund might take back those of later callers.
func (p *Prefetcher) Reset(ctx context.Context, key string, limits []quota.Limit) error {
	p.mu.Lock()
	k := p.hot[key]
	if k == nil { // The key could become hot meanwhile.
		k = p.addLocked(key)
	}
	k.resets++
	for (k.stock != nil || k.busy != nil) && ctx.Err() == nil {
		if k.stock != nil { // Dropping it would not do: the reset may fail, or be for another period.
			p.retireLocked(k)
		}
		busy := k.busy
		p.mu.Unlock()
		select {
		case <-busy:
		case <-ctx.Done():
		}
		p.mu.Lock()
	}
	p.mu.Unlock()

	err := p.config.Counter.Reset(ctx, key, limits)

	p.mu.Lock()
	defer p.mu.Unlock()
	k.resets--
	if !k.isInUse() {
		delete(p.hot, key)
	}
	return err
}
