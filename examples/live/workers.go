package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/examples/internal/app"
	"github.com/redispatterns/redispatterns/lock"
)

const (
	resource = "live:order"
	leaseTTL = 3 * time.Second
	workerN  = 4
)

// workers are four workers that compete for a lock. Each has its own client and Locker, as if it
// were a process.
type workers struct {
	ctx    context.Context // of the processes
	client *redis.Client
	hub    *hub
	watch  *lock.Locker // reads the lock for the page
	order  order
	kind   atomic.Value // of the lock: a key of kinds
	all    [workerN]*worker
	group  sync.WaitGroup
}

// kinds are the locks that the workers can compete for. All have the same name and one queue.
var kinds = map[string]func(locker *lock.Locker, worker int) (acquire lock.AcquireFunc, writes bool){
	"mutex": func(locker *lock.Locker, _ int) (lock.AcquireFunc, bool) {
		return locker.Mutex(resource).Lock, true
	},
	"readers": func(locker *lock.Locker, worker int) (lock.AcquireFunc, bool) {
		if worker == 1 {
			return locker.RWMutex(resource).Lock, true
		}
		return locker.RWMutex(resource).RLock, false
	},
	"permits": func(locker *lock.Locker, _ int) (lock.AcquireFunc, bool) {
		return locker.Semaphore(resource, 2).Acquire, false
	},
}

// newWorkers returns workers that run until ctx ends.
func newWorkers(ctx context.Context, client *redis.Client, h *hub) (*workers, error) {
	watch, err := lock.New(client, nil)
	if err != nil {
		return nil, err
	}
	w := &workers{ctx: ctx, hub: h, watch: watch, client: client, order: order{hub: h}}
	w.kind.Store("mutex")
	for i := range w.all {
		w.all[i] = &worker{n: i + 1, workers: w, state: "dead"}
	}
	return w, nil
}

func (w *workers) run(ctx context.Context) error {
	w.order.tell()
	var errs []error
	for _, worker := range w.all {
		errs = append(errs, worker.start())
	}
	w.look(ctx)
	for _, worker := range w.all {
		worker.kill()
	}
	w.group.Wait()
	return errors.Join(append(errs, w.watch.Close())...)
}

// look sends the state of the lock to the page, until ctx ends.
func (w *workers) look(ctx context.Context) {
	type lockSeen struct {
		Kind    string `json:"kind"`
		Key     string `json:"key"`
		Holders int    `json:"holders"`
		Owner   string `json:"owner"`
		Waiters int    `json:"waiters"`
		TTL     int64  `json:"ttl"`
		Fence   string `json:"fence"`
	}
	for w.hub.wait(ctx, time.Second/2) == nil {
		if status, err := w.watch.Mutex(resource).Status(ctx); err == nil {
			w.hub.state("lock", lockSeen{
				Kind: w.kind.Load().(string), Key: "lock:" + resource, Holders: status.Holders, Owner: status.Holder,
				Waiters: status.Waiters, TTL: status.TTL.Milliseconds(), Fence: strconv.FormatInt(w.holdersFence(), 10),
			})
		}
	}
}

// holdersFence returns the fence of the worker that may write, or 0.
func (w *workers) holdersFence() int64 {
	for _, o := range w.all {
		o.mu.Lock()
		state, fence := o.state, o.fence
		o.mu.Unlock()
		if state == "holding" && fence != 0 {
			return fence
		}
	}
	return 0
}

func (w *workers) routes(mux *http.ServeMux) {
	for what, do := range map[string]func(*worker) error{
		"kill":   func(o *worker) error { o.kill(); return nil },
		"start":  func(o *worker) error { return o.start() },
		"pause":  func(o *worker) error { o.pause(); return nil },
		"resume": func(o *worker) error { o.resume(); return nil },
	} {
		mux.HandleFunc("POST /api/workers/{n}/"+what, func(rw http.ResponseWriter, r *http.Request) {
			n, err := strconv.Atoi(r.PathValue("n"))
			if err != nil || n < 1 || n > workerN {
				app.Fail(rw, http.StatusNotFound, "unknown worker")
				return
			}
			done(rw, do(w.all[n-1]))
		})
	}
	mux.HandleFunc("POST /api/lock/kind", func(rw http.ResponseWriter, r *http.Request) {
		var in struct {
			Kind string `json:"kind"`
		}
		if !app.Decode(rw, r, &in) {
			return
		}
		if kinds[in.Kind] == nil {
			app.Fail(rw, http.StatusBadRequest, "kind must be mutex, readers or permits")
			return
		}
		w.kind.Store(in.Kind)
		done(rw, nil)
	})
}

// An order is protected by the lock. It rejects a write with a smaller fence than the last one,
// because that holder has lost the lock.
type order struct {
	hub *hub

	mu      sync.Mutex
	fence   int64
	by      int
	writes  int
	refused int
}

func (o *order) write(by int, fence int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if fence < o.fence {
		o.refused++
		o.tell()
		return false
	}
	o.fence, o.by = fence, by
	o.writes++
	o.tell()
	return true
}

func (o *order) tell() {
	o.hub.state("order", map[string]any{
		"fence": strconv.FormatInt(o.fence, 10), "by": o.by, "writes": o.writes, "refused": o.refused,
	})
}

// A worker repeatedly acquires the lock, works and releases it.
type worker struct {
	n       int
	workers *workers

	mu     sync.Mutex
	gate   *gate
	end    context.CancelFunc
	state  string
	before string // the state before a pause
	fence  int64
}

// says shows a state on the page, unless the worker is paused.
func (o *worker) says(gate *gate, state string, fence int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.gate != gate {
		return // it has been killed
	}
	o.fence = fence
	if o.state == "paused" && state != "dead" {
		o.before = state
		return
	}
	o.become(state)
}

func (o *worker) become(state string) {
	o.state = state
	fence := ""
	if o.fence != 0 {
		fence = strconv.FormatInt(o.fence, 10)
	}
	lane := map[string]any{"worker": o.n, "state": state, "fence": fence, "at": time.Now().UnixMilli()}
	o.workers.hub.moment("lane", lane)
	o.workers.hub.state("lane"+strconv.Itoa(o.n), lane)
}

func (o *worker) mark(kind string, fence int64) {
	o.workers.hub.moment("mark", map[string]any{
		"worker": o.n, "kind": kind, "fence": strconv.FormatInt(fence, 10), "at": time.Now().UnixMilli(),
	})
}

func (o *worker) start() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state != "dead" || o.workers.ctx.Err() != nil {
		return nil
	}
	gate := newGate()
	client := app.Another(o.workers.client.Options())
	client.AddHook(gate)
	locker, err := lock.New(client, &lock.Options{TTL: leaseTTL})
	if err != nil {
		_ = client.Close()
		return err
	}
	ctx, end := context.WithCancel(o.workers.ctx)
	o.gate, o.end, o.fence = gate, end, 0
	o.become("idle")
	o.workers.group.Go(func() {
		o.live(ctx, gate, locker)
		gate.kill() // sends nothing more, so its lease expires
		_ = locker.Close()
		_ = client.Close()
	})
	return nil
}

// kill ends the process without a release.
func (o *worker) kill() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state == "dead" {
		return
	}
	o.gate.kill()
	o.end()
	o.gate = nil
	o.become("dead")
}

// pause stops the process, as a long garbage collection or a sleeping machine would. It renews
// nothing and does not notice.
func (o *worker) pause() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.gate != nil && o.gate.pause() {
		o.before = o.state
		o.become("paused")
	}
}

func (o *worker) resume() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.gate != nil && o.gate.resume() {
		o.become(o.before)
	}
}

// live is the main loop of the process. It returns when the process is killed.
func (o *worker) live(ctx context.Context, gate *gate, locker *lock.Locker) {
	for {
		o.says(gate, "idle", 0)
		if o.workers.hub.wait(ctx, time.Duration(600+rand.IntN(1500))*time.Millisecond) != nil || gate.pass(ctx) != nil {
			return
		}
		o.says(gate, "waiting", 0)
		acquire, writes := kinds[o.workers.kind.Load().(string)](locker, o.n)
		lease, err := acquire(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil { // Redis does not reply
			continue
		}
		if o.work(ctx, gate, lease, writes) != nil {
			return
		}
	}
}

// work reads or writes the order for a while.
func (o *worker) work(ctx context.Context, gate *gate, lease *lock.Lease, writes bool) error {
	var fence int64
	if writes {
		var err error
		if fence, err = lease.Fence(ctx); err != nil { // Redis does not reply, or the lock is lost
			_ = lease.Release(ctx)
			return ctx.Err()
		}
	}
	o.says(gate, "holding", fence)
	held := lease.Context(ctx)
	until, left := lease.Deadline(), 4+rand.IntN(4)
	step := time.NewTicker(time.Second / 2)
	defer step.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-step.C:
		}
		// The process can be paused here, and may have lost the lock when it writes.
		if err := gate.pass(ctx); err != nil {
			return err
		}
		if writes && !o.workers.order.write(o.n, fence) {
			o.mark("refused", fence)
		}
		if errors.Is(context.Cause(held), lock.ErrLost) {
			o.says(gate, "lost", fence)
			return pause(ctx, 2*time.Second)
		}
		if now := lease.Deadline(); now.After(until) {
			o.mark("renewed", fence)
			until = now
		}
		if left--; left < 0 {
			if err := lease.Release(ctx); errors.Is(err, lock.ErrLost) {
				o.says(gate, "lost", fence)
				return pause(ctx, 2*time.Second)
			}
			return ctx.Err()
		}
	}
}
