package lock_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// TestRandomFaults lets several processes use the same locks in virtual time, while requests and
// messages get lost and processes die. Afterwards the survivors must hand a lock over without delay.
// Each seed is another run. REDISPATTERNS_SEED repeats one.
func TestRandomFaults(t *testing.T) { redistest.Seeds(t, runWorld) }

// A world has the processes of one run, and what they believe to hold.
type world struct {
	t       *testing.T
	server  *redistest.Server
	direct  *redis.Client // without faults
	seed    uint64
	faults  float64
	over    atomic.Bool
	callers sync.WaitGroup

	mu        sync.Mutex
	processes []*process // that live; only runWorld changes them
	started   int
	beliefs   []*belief
	fences    map[string]int64 // the greatest fence of each mutex
	done      map[string]bool  // the work of a Once
}

// A belief is that a process holds a lock.
type belief struct {
	lock    string
	permits int // how many may hold it together; 0 for a writer
	ctx     context.Context
	owner   *process
}

// A process has its own Locker and its own connections.
type process struct {
	*redistest.Chaos
	locks   *lock.Locker
	ttl     time.Duration
	dead    atomic.Bool
	cutOff  atomic.Bool
	forgets atomic.Bool // it could not store that the work of a Once is done
	lost    sync.Map    // names of lost leases, because another process may do that work again

	listener    *redis.Client // receives messages
	mu          sync.Mutex
	connections []net.Conn // of listener
}

var errCutOff = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

func (p *process) Process(ctx context.Context, cmd redis.Cmder) error {
	if p.dead.Load() || p.cutOff.Load() {
		cmd.SetErr(errCutOff)
		return errCutOff
	}
	return p.Chaos.Process(ctx, cmd)
}

func (p *process) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	if p.dead.Load() || p.cutOff.Load() {
		return nil, errCutOff
	}
	return p.Chaos.Pipelined(ctx, fn)
}

func (p *process) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	return p.listener.Subscribe(ctx, channels...)
}

// deafen breaks the connection for messages.
func (p *process) deafen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.connections {
		_ = c.Close()
	}
	p.connections = nil
}

func runWorld(t *testing.T, s *redistest.Server, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	w := &world{
		t: t, server: s, direct: s.Client(t), seed: seed, faults: random.Float64() / 3,
		fences: map[string]int64{}, done: map[string]bool{},
	}
	for range 3 {
		w.start(random)
	}
	const steps = 15
	crowdAt := random.IntN(steps)
	for step := range steps {
		time.Sleep(time.Duration(random.IntN(int(2 * time.Second))))
		if step == crowdAt {
			w.startCrowd(random)
		}
		i := random.IntN(len(w.processes))
		switch p := w.processes[i]; random.IntN(4) {
		case 0:
			p.dead.Store(true)
			_ = p.locks.Close()
			w.mu.Lock()
			w.processes = slices.Delete(w.processes, i, i+1)
			w.mu.Unlock()
			w.start(random)
		case 1:
			p.cutOff.Store(true)
			time.Sleep(time.Duration(random.IntN(int(2 * p.ttl))))
			p.cutOff.Store(false)
		case 2:
			p.deafen()
		case 3:
			w.direct.ScriptFlush(ctx)
		}
	}
	w.over.Store(true)
	for _, p := range w.processes {
		p.Calm()
	}
	ended := make(chan struct{})
	go func() { w.callers.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Fatal("a call still waits a minute after the last fault")
	}
	w.checkHandOvers(random)
	for _, p := range w.processes {
		for _, name := range mutexes {
			lease, err := p.locks.Mutex(name).Lock(short(t, longTTL+5*time.Second))
			require.NoError(t, err, "all faults are over")
			require.NoError(t, lease.Release(ctx))
		}
		_ = p.locks.Close()
		p.Settle()
	}
	time.Sleep(3 * longTTL) // until the keys of dead processes have expired
	for _, key := range w.direct.Keys(ctx, "*").Val() {
		require.Regexp(t, "^lock:~(fence|once):", key)
	}
}

// longTTL is well above the first lease of a waiter.
const longTTL = 10 * time.Second

var mutexes = []string{"a", "b", "c"}

// start starts a process whose callers use all locks.
func (w *world) start(random *rand.Rand) {
	w.started++
	seed := w.seed + uint64(w.started)<<32
	p := &process{ttl: time.Duration(100+random.IntN(3000)) * time.Millisecond}
	p.Chaos = redistest.NewChaos(w.server.Client(w.t, func(o *redis.Options) {
		o.ContextTimeoutEnabled, o.ReadTimeout = random.IntN(3) > 0, 300*time.Millisecond
	}), seed, w.faults)
	p.listener = w.server.Client(w.t, func(o *redis.Options) {
		dial := o.Dialer
		o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := dial(ctx, network, addr)
			p.mu.Lock()
			p.connections = append(p.connections, c)
			p.mu.Unlock()
			return c, err
		}
	})
	var err error
	opts := &lock.Options{TTL: p.ttl, NoRenew: random.IntN(5) == 0, Observe: func(_ context.Context, e lock.Event) {
		if e.Kind == lock.Failed && strings.Contains(e.Err.Error(), "complete") {
			p.forgets.Store(true)
		}
		if e.Kind == lock.Lost {
			p.lost.Store(e.Name, true)
		}
	}}
	if random.IntN(5) == 0 {
		opts.MaxHold = time.Duration(random.IntN(int(3 * time.Second)))
	}
	p.locks, err = lock.New(p, opts)
	require.NoError(w.t, err)
	w.mu.Lock()
	w.processes = append(w.processes, p)
	w.mu.Unlock()
	for i := range 4 {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		w.callers.Go(func() {
			for !w.over.Load() && !p.dead.Load() && !w.t.Failed() {
				w.call(p, random)
			}
		})
	}
}

// anyProcess returns a random process that lives.
func (w *world) anyProcess(random *rand.Rand) *process {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.processes[random.IntN(len(w.processes))]
}

// call acquires a random lock, holds it for a while, and releases or transfers it.
func (w *world) call(p *process, random *rand.Rand) {
	ctx, patience := ctx, time.Hour
	switch random.IntN(6) {
	case 0:
		patience = time.Duration(random.IntN(int(10 * time.Millisecond))) // about what a few requests take
	case 1:
		patience = time.Duration(random.IntN(int(2 * time.Second)))
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	name := mutexes[random.IntN(len(mutexes))]
	m, rw, permits := p.locks.Mutex(name), p.locks.RWMutex(name), 2+random.IntN(2)
	semaphore, long := p.locks.Semaphore("semaphore", permits), random.IntN(8) == 0
	if long {
		m, rw, semaphore = m.WithTTL(longTTL), rw.WithTTL(longTTL), semaphore.WithTTL(longTTL)
	}
	var acquire lock.AcquireFunc
	beliefs := []*belief{{lock: name}}
	switch random.IntN(9) {
	case 0, 1:
		acquire = m.Lock
	case 2:
		acquire = m.TryLock
	case 3:
		acquire, beliefs[0].permits = rw.RLock, 1000
	case 4:
		acquire, beliefs[0].permits = rw.TryRLock, 1000
	case 5:
		acquire = semaphore.Acquire
		beliefs[0] = &belief{lock: "semaphore", permits: permits}
	case 6:
		pair := []*lock.Mutex{p.locks.Mutex("a"), p.locks.Mutex("b")}
		if random.IntN(2) == 0 {
			slices.Reverse(pair)
		}
		acquire, beliefs = lock.All(pair...), []*belief{{lock: "a"}, {lock: "b"}}
	case 7:
		acquire = lock.Majority(p.locks.Mutex("x"), p.locks.Mutex("y"), p.locks.Mutex("z"))
		beliefs[0].lock = "majority"
	case 8:
		w.once(ctx, p, random)
		return
	}
	lease, err := acquire(ctx)
	if err != nil {
		if errors.Is(err, lock.ErrDeadlock) || errors.Is(err, lock.ErrClosed) && !p.dead.Load() {
			w.t.Errorf("acquire %s: %v", beliefs[0].lock, err)
		}
		time.Sleep(time.Duration(random.IntN(int(100 * time.Millisecond))))
		return
	}
	if long && lease.Token() != "" { // the reply may have taken as long as the time limit of a call
		if left := leftInRedis(w.server, lease); left < longTTL-max(p.ttl, 2*time.Second)-100*time.Millisecond {
			w.t.Errorf("%s was acquired with %v of %v", lease.Name(), left, longTTL)
		}
	}
	w.work(ctx, p, lease, name, beliefs, random)
	if lease.Token() != "" && beliefs[0].permits == 0 && random.IntN(3) == 0 {
		w.transfer(ctx, lease.Token(), name, random)
	}
	_ = lease.Release(ctx)
}

// transfer lets any process release or adopt a mutex by its token. After a failure it tries once more.
func (w *world) transfer(ctx context.Context, token, name string, random *rand.Rand) {
	p := w.anyProcess(random)
	m := p.locks.Mutex(name)
	for range 2 {
		if random.IntN(3) == 0 {
			if m.Release(ctx, token) == nil {
				return
			}
		} else if lease, err := m.Adopt(ctx, token); err == nil {
			w.work(ctx, p, lease, name, []*belief{{lock: name}}, random)
			_ = lease.Release(ctx)
			return
		}
	}
}

// work uses a lease for a while.
func (w *world) work(ctx context.Context, p *process, lease *lock.Lease, name string, beliefs []*belief, random *rand.Rand) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx = lease.Context(ctx)
	w.believe(p, ctx, beliefs)
	for range random.IntN(4) {
		time.Sleep(time.Duration(random.ExpFloat64() * float64(p.ttl) / 4))
		switch random.IntN(3) {
		case 0:
			_ = lease.Extend(ctx, time.Duration(1+random.IntN(2000))*time.Millisecond)
		case 1:
			w.checkFence(p, lease, name)
		}
		w.checkOwner(ctx, p, lease, name)
	}
	w.forget(beliefs)
}

// believe adds the beliefs of a new holder, and fails the test if another holder contradicts them.
func (w *world) believe(p *process, ctx context.Context, beliefs []*belief) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beliefs = slices.DeleteFunc(w.beliefs, func(b *belief) bool { return b.ctx.Err() != nil || b.owner.dead.Load() })
	for _, b := range beliefs {
		b.ctx, b.owner = ctx, p
		w.beliefs = append(w.beliefs, b)
		if ctx.Err() != nil || p.dead.Load() {
			continue
		}
		together, writers, most := 0, 0, 1
		for _, other := range w.beliefs {
			if other.lock == b.lock {
				together++
				most = max(most, other.permits) // that holder may have been the last one
				if other.permits == 0 {
					writers++
				}
			}
		}
		if together > most || writers > 0 && together > 1 {
			w.t.Errorf("%s has %d holders, and %d of them are writers", b.lock, together, writers)
		}
	}
}

func (w *world) forget(beliefs []*belief) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beliefs = slices.DeleteFunc(w.beliefs, func(b *belief) bool { return slices.Contains(beliefs, b) })
}

// checkOwner fails the test if Redis has freed a mutex before the context of its lease has ended.
func (w *world) checkOwner(ctx context.Context, p *process, lease *lock.Lease, name string) {
	if lease.Token() == "" || lease.Name() != name {
		return
	}
	value := owner(w.t, w.direct, name)
	if ctx.Err() == nil && !p.dead.Load() && value != lease.Token() && value != "readers" {
		w.t.Errorf("the context of a lease of %s lasts, and Redis has %q", name, value)
	}
}

// checkFence fails the test if an earlier holder had a greater fence.
func (w *world) checkFence(p *process, lease *lock.Lease, name string) {
	fence, err := lease.Fence(ctx)
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if lease.Held() && !p.dead.Load() {
		if fence < w.fences[name] {
			w.t.Errorf("%s has the fence %d after %d", name, fence, w.fences[name])
		}
		w.fences[name] = fence
	}
}

// once does a piece of work that all processes want to do.
func (w *world) once(ctx context.Context, p *process, random *rand.Rand) {
	id := strconv.Itoa(random.IntN(10))
	beliefs := []*belief{{lock: "once " + id}}
	called, err := p.locks.Once("work", time.Hour).Do(ctx, id, func(ctx context.Context) error {
		w.believe(p, ctx, beliefs)
		defer w.forget(beliefs)
		w.mu.Lock()
		if w.done[id] && ctx.Err() == nil {
			w.t.Errorf("work %s is done again", id)
		}
		w.mu.Unlock()
		time.Sleep(time.Duration(random.ExpFloat64() * float64(p.ttl) / 2))
		if random.IntN(3) == 0 {
			return errors.New("failed")
		}
		return ctx.Err()
	})
	_, lost := p.lost.LoadAndDelete("work:" + id)
	if called && err == nil && !lost && !p.forgets.Load() && !p.dead.Load() {
		w.mu.Lock()
		w.done[id] = true
		w.mu.Unlock()
	}
}
