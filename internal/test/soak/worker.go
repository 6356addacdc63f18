package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/rpc"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/batch"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

const (
	workerEnv  = "REDISPATTERNS_SOAK_WORKER" // makes this process a worker; the value is a workerSpec
	maxWorkers = 4
	beatEvery  = 500 * time.Millisecond
	opTimeout  = 3 * time.Second
)

// A workerSpec configures a worker.
type workerSpec struct {
	Index, Incarnation int
	Oracle, Redis      string // addresses
	Plant              string
	Batch              bool
}

// A worker is a process that uses the packages.
type worker struct {
	workerSpec
	rpc    *rpc.Client
	client redispatterns.Client
	plain  *redis.Client

	mu                   sync.Mutex
	operations, failures map[string]int64
}

// work runs a worker and returns its exit code.
func work(spec string) int {
	w := &worker{operations: map[string]int64{}, failures: map[string]int64{}}
	if err := json.Unmarshal([]byte(spec), &w.workerSpec); err != nil {
		fmt.Fprintln(os.Stderr, "soak worker:", err)
		return 2
	}
	var err error
	if w.rpc, err = rpc.Dial("unix", w.Oracle); err != nil {
		fmt.Fprintln(os.Stderr, "soak worker:", err)
		return 2
	}
	if err := w.connect(); err != nil {
		fmt.Fprintln(os.Stderr, "soak worker:", err)
		return 2
	}
	defer w.plain.Close()

	ctx, end := context.WithCancel(context.Background())
	var loops sync.WaitGroup
	for _, loop := range []func(context.Context) error{w.locks, w.limits, w.sessions, w.boards} {
		loops.Go(func() {
			if err := loop(ctx); err != nil {
				w.violate("worker", "%v", err)
			}
		})
	}
	for !w.beat(false) {
		time.Sleep(beatEvery)
		if w.planted("keys", 1) {
			w.plain.Set(ctx, "stray", 1, 0)
		}
	}
	end()
	loops.Wait()
	w.beat(true)
	return 0
}

// connect gives the workers different kinds of clients.
func (w *worker) connect() (err error) {
	options := &redis.Options{
		Addr: w.Redis, ReadTimeout: 500 * time.Millisecond, WriteTimeout: 500 * time.Millisecond, DialerRetries: 1,
	}
	if w.Batch && w.Index < 2 { // as from Connect, which would fail if a worker starts during a fault
		options.ContextTimeoutEnabled, options.PipelinePoolSize = true, -1
	}
	w.plain = redis.NewClient(options)
	w.client = w.plain
	switch odd := w.Index%2 == 1; {
	case w.Batch && odd:
		err = redispatterns.Batch(w.plain)
	case w.Batch:
		err = batch.Force(w.plain) // the load is too light for most calls to meet another
	case odd:
		w.client, err = w.plain.AutoPipeline()
	}
	return err
}

// repeat runs each op in a loop with short pauses, until ctx ends.
func (w *worker) repeat(ctx context.Context, pauseMS int, ops ...func()) {
	var all sync.WaitGroup
	for _, op := range ops {
		all.Go(func() {
			for pause(ctx, between(0, 2*pauseMS)) {
				op()
			}
		})
	}
	all.Wait()
}

// ask calls the oracle. If that fails, the worker ends.
func (w *worker) ask(method string, args, reply any) {
	if err := w.rpc.Call("Oracle."+method, args, reply); err != nil {
		os.Exit(3)
	}
}

func (w *worker) violate(kind, format string, args ...any) {
	var ok bool
	w.ask("Violate", Violation{kind, fmt.Sprintf("worker %d: ", w.Index) + fmt.Sprintf(format, args...)}, &ok)
}

// planted reports, once in oneIn calls, that this is the time for a planted violation.
func (w *worker) planted(kind string, oneIn int) bool {
	return strings.Contains(w.Plant, kind) && rand.IntN(oneIn) == 0
}

func (w *worker) beat(last bool) (stop bool) {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	b := Beat{Worker: w.Index, Incarnation: w.Incarnation, Sample: sample{runtime.NumGoroutine(), m.HeapAlloc}, Last: last}
	w.mu.Lock()
	b.Operations, b.Failures = w.operations, w.failures
	w.operations, w.failures = map[string]int64{}, map[string]int64{}
	w.mu.Unlock()
	w.ask("Beat", b, &stop)
	return stop
}

// did counts a successful operation.
func (w *worker) did(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.operations[what]++
}

// countError counts an expected error.
func (w *worker) countError(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures[what]++
}

// failed counts an error that is one of those in expected, or a network error. Others are
// violations.
func (w *worker) failed(pattern string, err error, expected ...error) {
	for _, e := range expected {
		if errors.Is(err, e) {
			w.countError(pattern + ": " + e.Error())
			return
		}
	}
	if isNetwork(err) {
		w.countError(pattern + ": no reply")
		return
	}
	w.violate("error", "%s: unexpected error: %v", pattern, err)
}

// isNetwork reports whether the faults can cause err.
func isNetwork(err error) bool {
	for _, e := range []error{
		context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, redis.ErrPoolTimeout, syscall.ECONNRESET,
		syscall.EPIPE, syscall.ECONNREFUSED, os.ErrDeadlineExceeded,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	var timeout net.Error
	return rediscall.MayHaveExecuted(err) || rediscall.IsUnsent(err) ||
		errors.As(err, &timeout) && timeout.Timeout() || redis.IsReadOnlyError(err) || redis.IsLoadingError(err) ||
		redis.IsMasterDownError(err) || redis.HasErrorPrefix(err, "UNBLOCKED")
}

// now returns the machine's clock, which Redis uses, too.
func now() int64 { return time.Now().UnixNano() }
