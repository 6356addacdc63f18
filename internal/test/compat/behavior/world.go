package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// A world has the Redis of one scenario, and collects the scenario's facts.
type world struct {
	ctx     context.Context
	cancel  context.CancelFunc
	options redis.Options
	admin   *redis.Client     // a client that no fault affects
	server  *redistest.Server // nil on a real Redis
	prefix  string            // Options.Prefix of all packages
	network network

	// strike is called between the preparation of an operation and its call. It injects the faults.
	strike func()
	// others has what other processes can do to the operation's session or lock, by the fault's name.
	others map[string]func()

	clients []*redis.Client
	closers []func() error

	requests int // number of HTTP requests so far

	mu     sync.Mutex
	facts  []string
	events map[string]int
}

// patience ends calls that would wait forever.
const patience = time.Minute

func newWorld(options *redis.Options) *world {
	w := &world{options: *options, strike: func() {}, events: map[string]int{}}
	w.ctx, w.cancel = context.WithTimeout(context.Background(), patience)
	w.options.ContextTimeoutEnabled, w.options.DisableIdentity = true, true
	w.options.ReadBufferSize, w.options.WriteBufferSize = 4<<10, 4<<10 // the default would dominate the run time
	w.admin = redis.NewClient(new(w.options))
	return w
}

// inVirtualTime records the facts of a scenario that runs on a miniredis of its own.
func inVirtualTime(t *testing.T, scenario string, run func(*world)) {
	record(scenario, func() (r result) {
		defer r.notePanic() // of the bubble, if a goroutine is left
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			w := newWorld(s.Options())
			w.server = s
			defer func() {
				r.Facts = w.close()
				time.Sleep(time.Hour) // Cleanups in the background must end inside the bubble.
			}()
			defer r.notePanic()
			run(w)
		})
		return r
	})
}

// notePanic, if deferred, records a panic, so that the report names its scenario.
func (r *result) notePanic() {
	if cause := recover(); cause != nil {
		r.Broken = fmt.Sprint("panic: ", cause)
	}
}

// client returns a client that the faults affect. Each database stands for another server.
func (w *world) client(db int) *redis.Client {
	options := w.options
	options.DB = db
	c := redis.NewClient(&options)
	c.AddHook(&w.network)
	w.clients = append(w.clients, c)
	return c
}

// note adds a fact.
func (w *world) note(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.facts = append(w.facts, fmt.Sprintf(format, args...))
}

// observe counts an event. The order of events is no fact, because goroutines race to report them.
func (w *world) observe(event string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events[event]++
}

// noteEvents adds the events so far as one fact. Failures count as one, since jitter decides how often
// a step is retried.
func (w *world) noteEvents() {
	w.mu.Lock()
	events := maps.Clone(w.events)
	w.mu.Unlock()
	if events["failed"] > 0 {
		events["failed"] = 1
	}
	w.note("events %v", events)
}

// close ends what the scenario has started, and returns its facts.
func (w *world) close() []string {
	w.cancel()
	w.network.heal()
	for _, closer := range w.closers {
		_ = closer() // it fails if the client is closed
	}
	for _, c := range append(w.clients, w.admin) {
		_ = c.Close() // a fault may have closed it
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.facts)
}
