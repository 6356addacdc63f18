package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
)

// Do acquires the lock, renews it while the function runs, and releases it.
func ExampleDo() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	err = lock.Do(ctx, locks.Mutex("order:42").Lock, func(ctx context.Context, lease *lock.Lease) error {
		fmt.Println("no other process ships", lease.Name(), "now")
		return ctx.Err() // ctx is canceled if the lock is lost
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: no other process ships order:42 now
}

// A request handler waits for a busy lock, but not for long.
func ExampleWithin() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	mutex := locks.Mutex("cart:42")
	busy, err := mutex.Lock(ctx) // as another request does
	if err != nil {
		log.Fatal(err)
	}
	defer busy.Release(ctx)

	_, err = lock.Within(time.Second, mutex.Lock)(ctx)
	if errors.Is(err, lock.ErrNotAcquired) {
		fmt.Println(err)
	}
	// Output: lock: acquire "cart:42": not acquired: waited for 1s
}

// Two transfers in opposite directions cannot deadlock, because All always locks in the same order.
func ExampleAll() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	from, to := locks.Mutex("account:bob"), locks.Mutex("account:alice")
	err = lock.Do(ctx, lock.All(from, to), func(_ context.Context, lease *lock.Lease) error {
		fmt.Println("holding", lease.Name())
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: holding account:alice, account:bob
}

// A lock on three independent servers stays available while one of them is down.
func ExampleMajority() {
	var mutexes []*lock.Mutex
	for i := range 3 {
		rdb := memredis.New() // in production: redispatterns.Connect
		defer rdb.Close()
		rdb.SetDown(i == 2)
		locks, err := lock.New(rdb, nil)
		if err != nil {
			log.Fatal(err)
		}
		defer locks.Close()
		mutexes = append(mutexes, locks.Mutex("billing"))
	}

	err := lock.Do(context.Background(), lock.Majority(mutexes...), func(_ context.Context, lease *lock.Lease) error {
		fmt.Println("holding", lease.Name(), "on two of three servers")
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: holding billing on two of three servers
}

// Every replica calls Lead, and the function runs on one of them at a time.
func ExampleLocker_Lead() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	ctx, shutDown := context.WithCancel(ctx)
	defer shutDown()
	err = locks.Lead(ctx, "scheduler", func(ctx context.Context, _ *lock.Lease) error {
		fmt.Println("this replica leads")
		shutDown()   // as SIGTERM would
		<-ctx.Done() // A leader works until its context ends.
		return ctx.Err()
	})
	fmt.Println("stepped down:", err)
	// Output:
	// this replica leads
	// stepped down: context canceled
}

// Close ends the context of every lease, so that the work under it stops.
func ExampleLocker_Close() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	lease, err := locks.Mutex("import").Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)
	work := lease.Context(ctx)

	locks.Close()
	<-work.Done()
	if errors.Is(context.Cause(work), lock.ErrClosed) {
		fmt.Println("the import stops, because the service shuts down")
	}
	// Output: the import stops, because the service shuts down
}

// A second run of a job gives up at once.
func ExampleMutex_TryLock() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	for _, run := range []string{"first", "second"} {
		lease, err := locks.Mutex("sync").TryLock(ctx)
		if errors.Is(err, lock.ErrNotAcquired) {
			fmt.Println("the", run, "run is skipped")
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		defer lease.Release(ctx)
		fmt.Println("the", run, "run begins")
	}
	// Output:
	// the first run begins
	// the second run is skipped
}

// Locks are not reentrant. A function whose caller holds the lock gets an error instead of waiting
// forever.
func ExampleMutex_Lock_deadlock() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	mutex := locks.Mutex("order:42")
	err = lock.Do(ctx, mutex.Lock, func(ctx context.Context, _ *lock.Lease) error {
		_, err := mutex.Lock(ctx)
		return err
	})
	if errors.Is(err, lock.ErrDeadlock) {
		fmt.Println(err)
	}
	// Output: lock: acquire "order:42": deadlock
}

// An operator finds out which process holds a lock.
func ExampleMutex_Status() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{Label: "web-3"})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	backup := locks.Mutex("backup").WithTTL(time.Hour)
	lease, err := backup.Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)

	status, err := backup.Status(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if status.Holder == lease.ID() {
		fmt.Println("held by", status.Label, "with", status.Waiters, "waiters")
		fmt.Println("free in", status.TTL.Round(time.Hour), "if that process crashes")
	}
	// Output:
	// held by web-3 with 0 waiters
	// free in 1h0m0s if that process crashes
}

// One process acquires a mutex and sends its token along with a job. The worker releases it.
func ExampleMutex_Release() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{NoRenew: true, TTL: time.Hour})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	lease, err := locks.Mutex("export:42").TryLock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	token := lease.Token()

	for range 2 { // in the worker, which gets the job twice
		switch err := locks.Mutex("export:42").Release(ctx, token); {
		case errors.Is(err, lock.ErrLost):
			fmt.Println("this token does not hold the lock")
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println("released")
		}
	}
	// Output:
	// released
	// this token does not hold the lock
}

// A worker takes over a lease by its token, and renews it from then on.
func ExampleMutex_Adopt() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	first, err := locks.Mutex("export:42").Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	adopted, err := locks.Mutex("export:42").Adopt(ctx, first.Token()) // in the worker
	if err != nil {
		log.Fatal(err)
	}
	defer adopted.Release(ctx)

	<-first.Context(ctx).Done()
	fmt.Println("the first process holds it:", first.Held())
	fmt.Println("the worker holds it:", adopted.Held())
	// Output:
	// the first process holds it: false
	// the worker holds it: true
}

// An operator takes a lock away from a holder that is stuck.
func ExampleMutex_ForceUnlock() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	stuck, err := locks.Mutex("report").Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	work := stuck.Context(ctx)

	if err := locks.Mutex("report").ForceUnlock(ctx); err != nil {
		log.Fatal(err)
	}
	<-work.Done()
	if errors.Is(context.Cause(work), lock.ErrLost) {
		fmt.Println("the holder is told to stop")
	}
	// Output: the holder is told to stop
}

// A longer lease outlasts a step during which the process may not run, such as a snapshot of its
// machine.
func ExampleLease_Extend() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	err = lock.Do(ctx, locks.Mutex("disk").Lock, func(ctx context.Context, lease *lock.Lease) error {
		if err := lease.Extend(ctx, 30*time.Minute); err != nil {
			return err
		}
		fmt.Println("safe to pause for about", time.Until(lease.Deadline()).Round(10*time.Minute))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: safe to pause for about 30m0s
}

// The database rejects a holder that was paused until another one took over.
func ExampleLease_Fence() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	var highest int64 // in SQL: UPDATE … SET fence = $1 WHERE id = $2 AND fence <= $1
	write := func(who string, fence int64) {
		if fence < highest {
			fmt.Println("rejected the write of", who)
			return
		}
		highest = fence
		fmt.Println("stored the write of", who)
	}
	acquire := func() int64 {
		lease, err := locks.Mutex("stock:9").Lock(ctx)
		if err != nil {
			log.Fatal(err)
		}
		fence, err := lease.Fence(ctx)
		if err != nil {
			log.Fatal(err)
		}
		return fence
	}

	paused := acquire()
	if err := locks.Mutex("stock:9").ForceUnlock(ctx); err != nil { // as if the lease had expired
		log.Fatal(err)
	}
	write("the next holder", acquire())
	write("the paused holder", paused)
	// Output:
	// stored the write of the next holder
	// rejected the write of the paused holder
}

// Readers share the lock, and keep a writer out.
func ExampleRWMutex() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	catalog := locks.RWMutex("catalog")
	for _, acquire := range []lock.AcquireFunc{catalog.RLock, catalog.TryRLock} {
		reader, err := acquire(ctx)
		if err != nil {
			log.Fatal(err)
		}
		defer reader.Release(ctx)
	}
	status, err := catalog.Status(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := catalog.TryLock(ctx); errors.Is(err, lock.ErrNotAcquired) {
		fmt.Println("a writer must wait for", status.Holders, "readers")
	}
	// Output: a writer must wait for 2 readers
}

// All servers together convert at most two videos at a time.
func ExampleSemaphore() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	converters := locks.Semaphore("converters", 2)
	for _, video := range []string{"cats", "dogs"} {
		permit, err := converters.Acquire(ctx)
		if err != nil {
			log.Fatal(err)
		}
		defer permit.Release(ctx)
		fmt.Println("converting", video)
	}
	if _, err := converters.TryAcquire(ctx); errors.Is(err, lock.ErrNotAcquired) {
		fmt.Println("no permit is free for birds")
	}
	// Output:
	// converting cats
	// converting dogs
	// no permit is free for birds
}

// Three replicas start the nightly job, and one of them does it.
func ExampleOnce() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	reports := locks.Once("report", 48*time.Hour)
	for replica := 1; replica <= 3; replica++ {
		called, err := reports.Do(ctx, "2026-08-09", func(context.Context) error {
			fmt.Println("replica", replica, "writes the report")
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
		if !called {
			fmt.Println("replica", replica, "finds it done")
		}
	}
	// Output:
	// replica 1 writes the report
	// replica 2 finds it done
	// replica 3 finds it done
}

// A queue delivers a message again while its first delivery is still being handled.
func ExampleOnce_TryDo() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	messages := locks.Once("message", 24*time.Hour)
	_, err = messages.TryDo(ctx, "m-17", func(context.Context) error {
		fmt.Println("handling m-17")

		// Meanwhile, in another consumer:
		_, err := messages.TryDo(ctx, "m-17", func(context.Context) error { return nil })
		if errors.Is(err, lock.ErrNotAcquired) {
			fmt.Println("m-17 is in progress, so the duplicate goes back to the queue")
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// handling m-17
	// m-17 is in progress, so the duplicate goes back to the queue
}

// A request that repeats an idempotency key gets the first result.
func ExampleOnce_Result() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	orders, created := locks.Once("orders", 24*time.Hour), 0
	for _, key := range []string{"key-a", "key-a", "key-b"} {
		result, _, err := orders.Result(ctx, key, func(context.Context) ([]byte, error) {
			created++
			return fmt.Append(nil, "order ", created), nil
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: %s\n", key, result)
	}
	// Output:
	// key-a: order 1
	// key-a: order 1
	// key-b: order 2
}

// Status follows a piece of work from its start until Forget makes it due again.
func ExampleOnce_Status() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{Label: "worker-2"})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	reports := locks.Once("report", 48*time.Hour)
	show := func(ctx context.Context) error {
		status, err := reports.Status(ctx, "2026-08-09")
		switch {
		case err != nil:
			return err
		case status.Running:
			fmt.Println("running on", status.Label)
		case status.Done:
			fmt.Println("done")
		default:
			fmt.Println("due")
		}
		return nil
	}

	_, err = reports.Do(ctx, "2026-08-09", show)
	if err := errors.Join(err, show(ctx), reports.Forget(ctx, "2026-08-09"), show(ctx)); err != nil {
		log.Fatal(err)
	}
	// Output:
	// running on worker-2
	// done
	// due
}

// A job that hangs loses its lock, so that another process can take over.
func ExampleOptions_maxHold() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{TTL: time.Second, MaxHold: time.Second})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	err = lock.Do(ctx, locks.Mutex("import").Lock, func(ctx context.Context, _ *lock.Lease) error {
		<-ctx.Done() // The import hangs.
		return ctx.Err()
	})
	if errors.Is(err, lock.ErrLost) {
		fmt.Println("the import was stopped after a second")
	}
	// Output: the import was stopped after a second
}

// With Replicas, nobody gets a lock that a failover would lose at once. This server has no replica.
func ExampleOptions_replicas() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{Replicas: 1})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	_, err = locks.Mutex("billing").Lock(ctx)
	fmt.Println(err)
	// Output: lock: acquire "billing": 0 of 1 replicas have confirmed it within 500ms
}

// With NoPrefix, a mutex excludes servers that still lock the same key with redsync.
func ExampleOptions_noPrefix() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{NoPrefix: true})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	ctx := context.Background()

	rdb.SetNX(ctx, "billing", "a token of redsync", time.Minute)
	_, err = locks.Mutex("billing").TryLock(ctx)
	fmt.Println(err)
	// Output: lock: acquire "billing": not acquired
}

// Observe feeds metrics and logs.
func ExampleOptions_observe() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	var waited, held time.Duration // histograms, in a real program
	locks, err := lock.New(rdb, &lock.Options{Observe: func(_ context.Context, e lock.Event) {
		fmt.Println(e.Name, e.Kind)
		switch e.Kind {
		case lock.Acquired, lock.NotAcquired:
			waited += e.Waited
		case lock.Released:
			held += e.Held
		case lock.Lost, lock.Failed:
			log.Printf("lease %s: %v", e.ID, e.Err)
		}
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()

	mutex := locks.Mutex("order:42")
	err = lock.Do(context.Background(), mutex.Lock, func(ctx context.Context, _ *lock.Lease) error {
		_, _ = mutex.TryLock(ctx) // as another request does
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// order:42 acquired
	// order:42 not acquired
	// order:42 released
}
