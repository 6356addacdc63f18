package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

const leaseTTL = 10 * time.Second

var errWork = errors.New("the work has failed")

func openLocker(w *world, db int, opts lock.Options) *lock.Locker {
	opts.Prefix, opts.TTL = w.prefix, leaseTTL
	opts.Observe = func(_ context.Context, e lock.Event) { w.observe(e.Kind.String()) }
	locker := must(lock.New(w.client(db), &opts))
	w.closers = append(w.closers, locker.Close)
	return locker
}

// rivalLocker returns the Locker of another process, which no fault affects and nobody observes.
func rivalLocker(w *world) *lock.Locker {
	locker := must(lock.New(w.admin, &lock.Options{Prefix: w.prefix, TTL: leaseTTL, NoRenew: true}))
	w.closers = append(w.closers, locker.Close)
	return locker
}

var lockKinds = map[string]func(*world) lock.AcquireFunc{
	"mutex": func(w *world) lock.AcquireFunc { return openLocker(w, 0, lock.Options{}).Mutex("job").Lock },
	"NoRenew": func(w *world) lock.AcquireFunc {
		return openLocker(w, 0, lock.Options{NoRenew: true}).Mutex("job").Lock
	},
	"reader": func(w *world) lock.AcquireFunc { return openLocker(w, 0, lock.Options{}).RWMutex("job").RLock },
	"permit": func(w *world) lock.AcquireFunc { return openLocker(w, 0, lock.Options{}).Semaphore("job", 2).Acquire },
	"All": func(w *world) lock.AcquireFunc {
		locker := openLocker(w, 0, lock.Options{})
		return lock.All(locker.Mutex("job"), locker.Mutex("other"))
	},
	"Majority": func(w *world) lock.AcquireFunc {
		on := func(db int) *lock.Mutex { return openLocker(w, db, lock.Options{}).Mutex("job") }
		return lock.Majority(on(0), on(1), on(2))
	},
}

// works are the ways in which work under a lock can end.
var works = map[string]func(context.Context) error{
	"returns ctx.Err": func(ctx context.Context) error { return ctx.Err() },
	"fails":           func(context.Context) error { return errWork },
	"takes long": func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-time.After(leaseTTL + time.Second):
		}
		return context.Cause(ctx)
	},
}

func lockOperations() []operation {
	var ops []operation
	for kind, open := range lockKinds {
		ops = append(ops, methodsOf("Lease("+kind+")", nil, func(w *world) (*lock.Lease, arguments) {
			return must(open(w)(w.ctx)), arguments{}
		})...)
		ops = append(ops, operation{name: "acquire " + kind, run: func(w *world) error {
			acquire := open(w)
			w.strike()
			_, err := acquire(w.ctx)
			return err
		}})
		for name, work := range works {
			ops = append(ops, do(kind, name, work, holder{}))
		}
	}
	for _, h := range []holder{{readsToken: true}, {lacksChannels: true}, {readsToken: true, lacksChannels: true}} {
		for _, kind := range []string{"mutex", "NoRenew"} {
			for name, work := range works {
				ops = append(ops, do(kind, name, work, h))
			}
		}
	}
	for name, work := range works {
		ops = append(ops, operation{name: "Once.Do that " + name, waits: true, run: func(w *world) error {
			_, err := openLocker(w, 0, lock.Options{}).Once("job", time.Hour).Do(w.ctx, "id", func(ctx context.Context) error {
				w.strike()
				return work(ctx)
			})
			return err
		}})
	}
	return slices.Concat(ops, primitives(false), primitives(true),
		methodsOf("Locker", nil, func(w *world) (*lock.Locker, arguments) { return openLocker(w, 0, lock.Options{}), arguments{} }),
		methodsOf("Once", nil, func(w *world) (*lock.Once, arguments) {
			return openLocker(w, 0, lock.Options{}).Once("job", time.Hour), arguments{}
		}))
}

// primitives returns the methods of each type of lock, which is free or held by a rival.
func primitives(isHeld bool) []operation {
	open := func(w *world, acquire func(*lock.Locker) lock.AcquireFunc) (*lock.Locker, arguments) {
		lease := must(acquire(rivalLocker(w))(w.ctx))
		token := lease.Token()
		if !isHeld {
			check(lease.Release(w.ctx))
		}
		return openLocker(w, 0, lock.Options{}), arguments{texts: map[string]string{"Adopt": token, "Release": token}}
	}
	mutex := func(l *lock.Locker) lock.AcquireFunc { return l.Mutex("job").Lock }
	state := fmt.Sprintf("(held=%v)", isHeld)
	ops := slices.Concat(
		methodsOf("Mutex"+state, nil, func(w *world) (*lock.Mutex, arguments) {
			locker, args := open(w, mutex)
			return locker.Mutex("job"), args
		}),
		methodsOf("RWMutex"+state, nil, func(w *world) (*lock.RWMutex, arguments) {
			locker, args := open(w, mutex)
			return locker.RWMutex("job"), args
		}),
		methodsOf("Semaphore"+state, nil, func(w *world) (*lock.Semaphore, arguments) {
			locker, args := open(w, func(l *lock.Locker) lock.AcquireFunc { return l.Semaphore("job", 1).Acquire })
			return locker.Semaphore("job", 1), args
		}))
	for i := range ops {
		ops[i].waits = isHeld
	}
	return ops
}

// A holder describes the process that works under a lock.
type holder struct{ readsToken, lacksChannels bool }

// do returns a call of lock.Do in whose work the faults strike.
func do(kind, name string, work func(context.Context) error, h holder) operation {
	op := operation{name: fmt.Sprintf("Do(%s) that %s %+v", kind, name, h), waits: true, others: []string{"ForceUnlock"}}
	if h.readsToken {
		op.others = append(op.others, "Adopt", "Release by token")
	}
	op.run = func(w *world) error {
		acquire, rival := lockKinds[kind](w), rivalLocker(w).Mutex("job")
		if h.lacksChannels {
			check(w.admin.Ping(w.ctx).Err()) // starts the server
			w.refuseChannels()
		}
		return lock.Do(w.ctx, acquire, func(ctx context.Context, lease *lock.Lease) error {
			var token string
			if h.readsToken {
				token = lease.Token()
			}
			w.others = map[string]func(){
				"ForceUnlock":      func() { check(rival.ForceUnlock(w.ctx)) },
				"Adopt":            func() { must(rival.Adopt(w.ctx, token)) },
				"Release by token": func() { check(rival.Release(w.ctx, token)) },
			}
			redistest.Sleep(2 * time.Second) // The Locker subscribes once a lease lasts.
			w.strike()
			redistest.Sleep(0)
			return work(ctx)
		})
	}
	return op
}
