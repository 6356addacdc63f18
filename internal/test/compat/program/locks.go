package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
)

// locks leaves its Locker open, so that the next step finds the leases held.
func locks(client redis.UniversalClient) {
	locker := must(lock.New(client, &lock.Options{TTL: time.Hour, NoRenew: true}))
	for _, name := range []string{"mutex", "{tag}mutex"} {
		passOn(locker.Mutex(name), name)
	}
	readers, writer, permits := locker.RWMutex("readers"), locker.RWMutex("writer"), locker.Semaphore("permits", 2)
	say("readers", acquired(readers.TryRLock), acquired(readers.TryLock), must(readers.Status(ctx)).Holders)
	say("writer", acquired(writer.TryLock), acquired(writer.TryRLock), must(writer.Status(ctx)).Holders)
	say("permits", acquired(permits.TryAcquire), must(permits.Status(ctx)).Holders)

	a, b := locker.Mutex("a"), locker.Mutex("b")
	say("all", must(a.Status(ctx)).Holders, must(b.Status(ctx)).Holders)
	check(errors.Join(a.ForceUnlock(ctx), b.ForceUnlock(ctx)))
	must(lock.All(a, b)(ctx))

	once := must(lock.New(client, nil)).Once("report", time.Hour)
	for _, id := range []string{previous("day"), own("day")} {
		say("once", id, must(once.Do(ctx, id, func(context.Context) error { return nil })))
	}
}

// passOn takes a mutex over from the step before, and acquires it again for the next.
func passOn(m *lock.Mutex, name string) {
	var before int64
	if *step > 0 {
		status := must(m.Status(ctx))
		say(name, acquired(m.TryLock), status.Holders, status.TTL.Round(time.Hour))
		lease := must(m.Adopt(ctx, kept(name)))
		check(lease.Extend(ctx, 2*time.Hour))
		check(lease.Release(ctx))
		before = must(strconv.ParseInt(kept(name+"-fence"), 10, 64))
	}
	lease := must(m.Lock(ctx))
	fence := must(lease.Fence(ctx))
	say(name, "the fencing token grows", fence > before)
	keep(name, lease.Token())
	keep(name+"-fence", fmt.Sprint(fence))
}

func acquired(try lock.AcquireFunc) bool {
	_, err := try(ctx)
	if errors.Is(err, lock.ErrNotAcquired) {
		return false
	}
	check(err)
	return true
}

// contend shares the queue of a mutex with other processes, until each has had its turns. A folder
// that exists while the mutex is held shows a second holder.
func contend(client redis.UniversalClient) {
	const goroutines, turns = 2, 20
	locker := must(lock.New(client, nil))
	held := filepath.Join(*dir, "held")
	finished := func() int { return len(must(filepath.Glob(filepath.Join(*dir, "finished*")))) }
	var wg sync.WaitGroup
	for range goroutines {
		wg.Go(func() {
			for turn := 1; finished() < goroutines**rivals; turn++ {
				check(lock.Do(ctx, locker.Mutex("contended").Lock, func(ctx context.Context, lease *lock.Lease) error {
					check(os.Mkdir(held, 0o700))
					must(lease.Fence(ctx))
					return os.Remove(held)
				}))
				if turn == turns {
					must(os.MkdirTemp(*dir, "finished"))
				}
			}
		})
	}
	wg.Wait()
	check(locker.Close())
}
