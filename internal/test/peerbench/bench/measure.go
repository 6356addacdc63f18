package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Options configure a run.
type Options struct {
	Ops       int           // operations per contender and round, at least minShare per goroutine
	Workers   []int         // numbers of goroutines
	Rounds    int           // interleaved rounds, each in a random order
	Time      time.Duration // after which a table of up to ten contenders begins no further round; 0 for no limit
	Handoff   time.Duration // length of one lock/handoff round of one contender
	Processes bool          // lock/handoff also with one process per waiter
	Keys      int           // keys of limiters
	Boards    []int         // sizes of leaderboards
	Table     string        // only tables whose title contains this
	Only      string        // only contenders whose name contains this, and references
	Short     bool          // without the less important tables
	Progress  func(format string, args ...any)
}

// Run is a benchmark run on a server.
type Run struct {
	Options
	Server  Conn
	Control *Control
	Out     *Report
}

// about describes a contender in a table.
type about struct {
	name, note  string
	ref, merges bool
}

// minShare is the minimum number of operations per goroutine in a round. With fewer, clients that
// merge commands would hardly do so.
const minShare = 30

// A work is the workload of a contender.
type work struct {
	about
	prepare func(ops int) error                            // untimed, before each chunk of ops
	op      func(ctx context.Context, worker, i int) error // timed; i counts the operations of the worker
	close   func() error
}

// A sample is the cost of a chunk of operations, per operation unless noted.
type sample struct {
	rate          float64 // successful operations per second
	latencies     []time.Duration
	reads         float64
	in, out       float64
	serverCPU     float64 // µs
	clientCPU     float64 // µs
	allocs, bytes float64
	errorShare    float64
	firstError    error
}

// counts are commands per operation, counted with MONITOR.
type counts struct {
	topLevel, lua float64
	names         map[string]int64
}

// A row is the line of a contender in a table.
type row struct {
	about
	rounds    int
	med       sample
	p50, p99  float64 // µs, over all rounds
	counts    counts
	ratio     float64 // throughput relative to the reference in the same round
	low, high float64 // quartiles of ratio
	cpuRatio  float64 // the same for CPU time of server and client per operation
	merged    float64 // throughput relative to the reference that merges, or 0
}

// closedLoop runs the workloads in interleaved rounds and returns medians. Ratios are relative to
// the first reference. Each round has a random order, because a workload can affect the next one.
func (r *Run) closedLoop(workers int, works []work) ([]row, error) {
	defer func() {
		for _, w := range works {
			if w.close != nil {
				w.close()
			}
		}
	}()

	rows := make([]row, len(works))
	for i, w := range works {
		rows[i].about = w.about
		// Open connections and fill caches first.
		if _, err := r.chunk(w, workers, max(r.Ops, 20*workers)); err != nil {
			return nil, fmt.Errorf("%s: warm-up: %w", w.name, err)
		}
		var err error
		if rows[i].counts, err = r.count(w, workers, max(r.Ops, 4*workers)); err != nil {
			return nil, fmt.Errorf("%s: counting: %w", w.name, err)
		}
	}

	samples := make([][]sample, len(works))
	began, budget := time.Now(), r.Time*time.Duration(max(len(works), 10))/10 // A large table needs as many rounds as a small one.
	for range r.Rounds {
		for _, i := range rand.Perm(len(works)) {
			s, err := r.chunk(works[i], workers, r.Ops)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", works[i].name, err)
			}
			samples[i] = append(samples[i], s)
		}
		if budget > 0 && time.Since(began) > budget {
			break
		}
	}

	plain := slices.IndexFunc(works, func(w work) bool { return w.ref })
	merging := slices.IndexFunc(works, func(w work) bool { return w.ref && w.merges })
	rate := func(s sample) float64 { return s.rate }
	cpu := func(s sample) float64 { return s.serverCPU + s.clientCPU }
	for i, w := range works {
		rows[i].rounds, rows[i].med = len(samples[i]), medianSample(samples[i])
		rows[i].p50, rows[i].p99 = percentiles(samples[i])
		if plain >= 0 {
			rates := ratios(samples[i], samples[plain], rate)
			rows[i].ratio, rows[i].low, rows[i].high = median(rates), rates[len(rates)/4], rates[len(rates)*3/4]
			rows[i].cpuRatio = median(ratios(samples[i], samples[plain], cpu))
		}
		if w.merges && merging >= 0 {
			rows[i].merged = median(ratios(samples[i], samples[merging], rate))
		}
	}
	return rows, nil
}

// ratios returns a/b for each round, sorted.
func ratios(a, b []sample, of func(sample) float64) []float64 {
	var out []float64
	for k := range a {
		if d := of(b[k]); d > 0 {
			out = append(out, of(a[k])/d)
		} else {
			out = append(out, 0)
		}
	}
	slices.Sort(out)
	return out
}

// chunk measures ops operations of a workload, after some that fill the caches.
func (r *Run) chunk(w work, workers, ops int) (sample, error) {
	share := ops
	if workers > 1 {
		share = max(ops/workers, minShare)
	}
	lead := max(share/10, 1)
	ops = share * workers
	if w.prepare != nil {
		if err := w.prepare(ops + lead*workers); err != nil {
			return sample{}, err
		}
	}
	calls := watch(workers)
	defer calls.stop()
	lat := make([]time.Duration, ops)
	var failed atomic.Int64
	var firstError atomic.Pointer[error]
	var led, wg sync.WaitGroup
	led.Add(workers)
	begin, start := make(chan struct{}), make(chan struct{})
	for g := range workers {
		mine := lat[g*share : (g+1)*share]
		wg.Go(func() {
			<-begin
			for i := range lead {
				_ = calls.do(w, g, i) // the timed operations report errors
			}
			led.Done()
			<-start
			for i := range mine {
				t := time.Now()
				err := calls.do(w, g, lead+i)
				mine[i] = time.Since(t)
				if err != nil {
					failed.Add(1)
					first := err // a copy, so that err is not allocated for each operation
					firstError.CompareAndSwap(nil, &first)
				}
			}
		})
	}

	runtime.GC()
	close(begin)
	led.Wait()
	from, err := r.Control.Snapshot()
	if err != nil {
		return sample{}, err
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpu := selfCPU()
	t := time.Now()
	close(start)
	wg.Wait()
	elapsed := time.Since(t)
	cpu = selfCPU() - cpu
	runtime.ReadMemStats(&after)
	to, err := r.Control.Snapshot()
	if err != nil {
		return sample{}, err
	}

	d := r.Control.Since(from, to)
	n := float64(ops)
	s := sample{
		rate:       (n - float64(failed.Load())) / elapsed.Seconds(),
		latencies:  lat,
		reads:      float64(d.Reads) / n,
		in:         float64(d.NetIn) / n,
		out:        float64(d.NetOut) / n,
		serverCPU:  micros(d.CPU) / n,
		clientCPU:  micros(cpu) / n,
		allocs:     float64(after.Mallocs-before.Mallocs) / n,
		bytes:      float64(after.TotalAlloc-before.TotalAlloc) / n,
		errorShare: float64(failed.Load()) / n,
	}
	if e := firstError.Load(); e != nil {
		s.firstError = *e
	}
	return s, nil
}

// count runs ops operations under MONITOR.
func (r *Run) count(w work, workers, ops int) (counts, error) {
	share := max(ops/workers, 1)
	ops = share * workers
	if w.prepare != nil {
		if err := w.prepare(ops); err != nil {
			return counts{}, err
		}
	}
	m, err := StartMonitor(r.Server)
	if err != nil {
		return counts{}, err
	}
	calls := watch(workers)
	defer calls.stop()
	var wg sync.WaitGroup
	for g := range workers {
		wg.Go(func() {
			for i := range share {
				_ = calls.do(w, g, i) // the timed operations report errors
			}
		})
	}
	wg.Wait()
	if err := m.Stop(); err != nil {
		return counts{}, err
	}
	n := float64(ops)
	return counts{topLevel: float64(m.TopLevel) / n, lua: float64(m.Lua) / n, names: m.ByName}, nil
}

// parallel calls do for each of 0..n-1 in a few goroutines, and returns the first error.
func parallel(n int, do func(ctx context.Context, i int) error) error {
	const workers = 16
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	var wg sync.WaitGroup
	for g := range workers {
		wg.Go(func() {
			for i := g; i < n && ctx.Err() == nil; i += workers {
				if err := do(ctx, i); err != nil {
					cancel(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

func medianSample(all []sample) sample {
	pick := func(f func(sample) float64) float64 {
		v := make([]float64, len(all))
		for i, s := range all {
			v[i] = f(s)
		}
		return median(v)
	}
	m := sample{
		rate:       pick(func(s sample) float64 { return s.rate }),
		reads:      pick(func(s sample) float64 { return s.reads }),
		in:         pick(func(s sample) float64 { return s.in }),
		out:        pick(func(s sample) float64 { return s.out }),
		serverCPU:  pick(func(s sample) float64 { return s.serverCPU }),
		clientCPU:  pick(func(s sample) float64 { return s.clientCPU }),
		allocs:     pick(func(s sample) float64 { return s.allocs }),
		bytes:      pick(func(s sample) float64 { return s.bytes }),
		errorShare: pick(func(s sample) float64 { return s.errorShare }),
	}
	for _, s := range all {
		if s.firstError != nil {
			m.firstError = s.firstError
			break
		}
	}
	return m
}

// percentiles returns percentiles of all latencies, in µs.
func percentiles(all []sample) (p50, p99 float64) {
	var lat []time.Duration
	for _, s := range all {
		lat = append(lat, s.latencies...)
	}
	slices.Sort(lat)
	return micros(percentile(lat, 50)), micros(percentile(lat, 99))
}

func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	v = slices.Sorted(slices.Values(v))
	if n := len(v); n%2 == 0 {
		return (v[n/2-1] + v[n/2]) / 2
	}
	return v[len(v)/2]
}

// percentile returns a percentile of a sorted list.
func percentile(sorted []time.Duration, p float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)-1, int(float64(len(sorted))*p/100))]
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
