package main

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
)

func lockRows() (all []row) {
	add := func(name string, prepare func(a, b *lock.Locker) func(int)) {
		all = append(all, row{"lock: " + name, func(db *redis.Client, n int) (func(int), int) {
			opts := &lock.Options{TTL: time.Hour}
			a, b := must(lock.New(db, opts)), must(lock.New(db, opts))
			closers = append(closers, a, b)
			return prepare(a, b), n
		}})
	}
	simple := func(name string, call func(*lock.Locker, int)) {
		add(name, func(l, _ *lock.Locker) func(int) { return func(i int) { call(l, i) } })
	}
	nothing := func(context.Context) error { return nil }
	simple("Lock, Release", func(l *lock.Locker, i int) { check(must(l.Mutex(user(i)).Lock(ctx)).Release(ctx)) })
	simple("Lock, Fence, Release", func(l *lock.Locker, i int) {
		lease := must(l.Mutex(user(i)).Lock(ctx))
		must(lease.Fence(ctx))
		check(lease.Release(ctx))
	})
	simple("RLock, Release", func(l *lock.Locker, i int) { check(must(l.RWMutex(user(i)).RLock(ctx)).Release(ctx)) })
	simple("semaphore", func(l *lock.Locker, i int) { check(must(l.Semaphore(user(i), 5).Acquire(ctx)).Release(ctx)) })
	simple("Once, first", func(l *lock.Locker, i int) { must(l.Once("job", time.Hour).Do(ctx, user(i), nothing)) })
	simple("Once, repeated", func(l *lock.Locker, _ int) { must(l.Once("job", time.Hour).Do(ctx, "same", nothing)) })
	add("TryLock refused", func(a, b *lock.Locker) func(int) {
		must(a.Mutex("busy").Lock(ctx))
		return func(int) {
			if _, err := b.Mutex("busy").TryLock(ctx); !errors.Is(err, lock.ErrNotAcquired) {
				panic(err)
			}
		}
	})
	add("contended hand-over", func(a, b *lock.Locker) func(int) {
		held := must(a.Mutex("busy").Lock(ctx))
		return func(int) {
			previous, released := held, make(chan error, 1)
			time.AfterFunc(20*time.Millisecond, func() { released <- previous.Release(ctx) })
			held = must(b.Mutex("busy").Lock(ctx))
			check(<-released)
			a, b = b, a
		}
	})
	return all
}
