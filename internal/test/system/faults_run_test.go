package system_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// TestGuarantees causes each fault. The subtests are TestGuarantees/<fault>/<package>; the packages
// share the servers of a fault.
func TestGuarantees(t *testing.T) {
	t.Parallel()
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			if !slices.Contains(quickFaults, f.name) {
				redistest.Slow(t) // here and not in run, so that TestBatchKeepsGuarantees skips nothing
			}
			f.run(t)
		})
	}
}

// patient is the timeout of clients and packages. A busy machine must not look like a failure.
const patient = 10 * time.Second

// A client is any client of go-redis.
type client interface {
	redis.UniversalClient
	redispatterns.Client
}

// A world is the servers of a fault, and what happens to them.
type world struct {
	connect func() client
	strike  func(ctx context.Context) error
	heal    func(ctx context.Context) error
	settle  func(ctx context.Context) error // waits until the replicas have received all writes

	tag     string   // part of every name, so that all keys are in one slot
	clients []client // of the checks
}

// run runs the checks of all packages at once. Each prepares, waits for the fault, and continues
// after its end.
func (f *fault) run(t *testing.T) {
	w := f.start(t)
	w.tag = "{" + redistest.ID() + "}"
	ctx, cancel := context.WithTimeout(context.Background(), 3*redistest.Patience)
	defer cancel()
	var ready, seen, done sync.WaitGroup
	struck, healed := make(chan struct{}), make(chan struct{})
	checks := map[string]*check{}
	for _, pattern := range patterns {
		c := &check{Context: ctx, world: w, client: w.connect(), cell: f.cells[pattern]}
		t.Cleanup(func() { _ = c.client.Close() })
		w.clients = append(w.clients, c.client)
		checks[pattern] = c
		ready.Add(1)
		seen.Add(1)
		isReady, hasSeen := sync.OnceFunc(ready.Done), sync.OnceFunc(seen.Done)
		c.strike = func() { isReady(); <-struck }
		c.heal = func() { isReady(); hasSeen(); <-healed }
		done.Go(func() {
			defer hasSeen()
			defer isReady()
			defer c.finish()
			c.cell.check(c)
		})
	}
	ready.Wait()
	strikeErr := w.strike(ctx)
	if strikeErr != nil {
		cancel() // so that no check waits for the fault
	}
	close(struck)
	seen.Wait()
	healErr := w.heal(ctx)
	close(healed)
	done.Wait()
	require.NoError(t, strikeErr)
	require.NoError(t, healErr)
	for _, pattern := range patterns {
		t.Run(pattern, checks[pattern].report)
	}
}

// A check is the test of one cell. It implements require.TestingT, because it runs in its own
// goroutine.
type check struct {
	context.Context
	world  *world
	client client
	cell   cell
	strike func() // waits until the fault has begun
	heal   func() // waits until the fault is over

	mu       sync.Mutex
	failures []string
	cleanups []func()
}

func (c *check) Errorf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failures = append(c.failures, fmt.Sprintf(format, args...))
}

func (c *check) FailNow() { runtime.Goexit() }

func (c *check) cleanup(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cleanups = append(c.cleanups, f)
}

func (c *check) finish() {
	for _, f := range c.cleanups {
		f()
	}
}

func (c *check) report(t *testing.T) {
	for _, text := range c.failures {
		t.Error(strings.TrimSpace(text))
	}
}

// eventually waits for a condition.
func (c *check) eventually(condition func() bool, what string) {
	for deadline := time.Now().Add(redistest.Patience); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) || c.Err() != nil {
			c.Errorf("still not: %s", what)
			c.FailNow()
		}
	}
}

// ops are operations that succeed if Redis works.
type ops map[string]func(ctx context.Context) error

// and returns the operations of both.
func (o ops) and(more ops) ops {
	all := ops{}
	for _, some := range []ops{o, more} {
		for name, op := range some {
			all[name] = op
		}
	}
	return all
}

// each runs all operations at once.
func (c *check) each(o ops, look func(name string, err error)) {
	var all sync.WaitGroup
	for name, op := range o {
		all.Go(func() {
			err := op(c)
			look(name, err)
		})
	}
	all.Wait()
}

// work checks that each operation succeeds.
func (c *check) work(o ops) {
	c.each(o, func(name string, err error) {
		if err != nil {
			c.Errorf("%s: %v", name, err)
		}
	})
}

// refused checks that each operation returns an error that matches is, and none of the decisions.
func (c *check) refused(o ops, is func(error) bool, decisions ...error) {
	c.each(o, func(name string, err error) {
		switch {
		case err == nil:
			c.Errorf("%s: no error", name)
		case !is(err):
			c.Errorf("%s: another error: %v", name, err)
		default:
			c.broken(name, err, decisions...)
		}
	})
}

// broken checks that err, which a failure has caused, is none of the decisions of a working Redis.
func (c *check) broken(name string, err error, decisions ...error) {
	for _, decision := range slices.Concat(decisions, []error{redis.Nil}) {
		if errors.Is(err, decision) {
			c.Errorf("%s: a failure is reported as %q: %v", name, decision, err)
		}
	}
}

// recovers repeats each operation until it succeeds.
func (c *check) recovers(o ops) {
	c.each(o, func(name string, err error) {
		for deadline := time.Now().Add(redistest.Patience); err != nil && c.Err() == nil && time.Now().Before(deadline); err = o[name](c) {
			time.Sleep(2 * time.Millisecond)
		}
		if err != nil {
			c.Errorf("%s still fails after the fault: %v", name, err)
		}
	})
}

// Stages of underLoad. Each ends when every goroutine has done leastWork operations in it. Before and
// after the fault, only successful ones count.
const (
	before = iota
	during
	after
	stages
)

const leastWork = 5

// underLoad repeats work in several goroutines before, during and after the fault. No error may be
// one of the decisions.
func (c *check) underLoad(work func(worker int) error, decisions ...error) {
	const workers = 2
	var stage atomic.Int32
	var reached [stages]sync.WaitGroup
	for i := range reached {
		reached[i].Add(workers)
	}
	for worker := range workers {
		go func() {
			var arrive [stages]func()
			for i := range arrive {
				arrive[i] = sync.OnceFunc(reached[i].Done)
				defer arrive[i]() // if it returns early
			}
			now, n, progress, last := before, 0, time.Now(), error(nil)
			for range time.Tick(time.Millisecond) {
				if time.Since(progress) > redistest.Patience || c.Err() != nil {
					c.Errorf("no operation of a goroutine has succeeded for %v: %v", time.Since(progress), last)
					return
				}
				if s := int(stage.Load()); s != now {
					now, n = s, 0
				}
				err := work(worker)
				if err != nil {
					last = err
					c.broken("under load", err, decisions...)
				}
				if err == nil || now == during {
					n++
					progress = time.Now()
				}
				if n < leastWork {
					continue
				}
				arrive[now]()
				if now == after {
					return
				}
			}
		}()
	}
	reached[before].Wait()
	c.strike()
	stage.Store(during)
	reached[during].Wait()
	c.heal()
	stage.Store(after)
	reached[after].Wait()
}
