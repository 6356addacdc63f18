package lock_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

// addr is the address of a Redis for the examples.
var addr string

// open returns a Locker for an example.
func open(opts *lock.Options) (locks *lock.Locker, stop func()) {
	rdb := redis.NewClient(&redis.Options{Addr: addr})
	locks, err := lock.New(rdb, opts)
	if err != nil {
		panic(err)
	}
	return locks, func() { _, _ = locks.Close(), rdb.Close() }
}

func ExampleNew() {
	rdb, err := redispatterns.Connect(context.Background(), addr)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer rdb.Close()

	locks, err := lock.New(rdb, &lock.Options{TTL: 5 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locks.Close()

	lease, err := locks.Mutex("order:1").Lock(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer lease.Release(context.Background())
	fmt.Println(lease.Name(), lease.Held())
	// Output: order:1 true
}

// A job that hangs loses its lock after an hour. A replica confirms each acquisition, so that a
// failover is less likely to lose the lock.
func ExampleOptions() {
	rdb := redis.NewClient(&redis.Options{Addr: "redis.example.com:6379"})
	defer rdb.Close()
	locks, err := lock.New(rdb, &lock.Options{MaxHold: time.Hour, Replicas: 1})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locks.Close()

	err = lock.Do(context.Background(), locks.Mutex("import").Lock, func(ctx context.Context, _ *lock.Lease) error {
		return exec.CommandContext(ctx, "import-products").Run() // killed if the lock is lost
	})
	if errors.Is(err, lock.ErrLost) {
		fmt.Println("the import was stopped:", err)
	} else if err != nil {
		fmt.Println(err)
	}
}

func ExampleDo() {
	locks, stop := open(nil)
	defer stop()

	err := lock.Do(context.Background(), locks.Mutex("order:2").Lock, func(ctx context.Context, lease *lock.Lease) error {
		// ctx is canceled if the lock is lost.
		fmt.Println("shipping", lease.Name())
		return ctx.Err()
	})
	fmt.Println(err)
	// Output:
	// shipping order:2
	// <nil>
}

func ExampleWithin() {
	locks, stop := open(nil)
	defer stop()
	ctx := context.Background()

	busy, _ := locks.Mutex("order:3").Lock(ctx)
	defer busy.Release(ctx)
	err := lock.Do(ctx, lock.Within(50*time.Millisecond, locks.Mutex("order:3").Lock), func(context.Context, *lock.Lease) error {
		return nil
	})
	fmt.Println(errors.Is(err, lock.ErrNotAcquired), err)
	// Output: true lock: acquire "order:3": not acquired: waited for 50ms
}

func ExampleAll() {
	locks, stop := open(nil)
	defer stop()

	from, to := locks.Mutex("account:1"), locks.Mutex("account:2")
	err := lock.Do(context.Background(), lock.All(from, to), func(_ context.Context, lease *lock.Lease) error {
		fmt.Println("transferring between", lease.Name())
		return nil
	})
	fmt.Println(err)
	// Output:
	// transferring between account:1, account:2
	// <nil>
}

func ExampleMajority() {
	// In production each Locker has a Redis server of its own.
	var mutexes []*lock.Mutex
	for _, prefix := range []string{"server1:", "server2:", "server3:"} {
		locks, stop := open(&lock.Options{Prefix: prefix})
		defer stop()
		mutexes = append(mutexes, locks.Mutex("leader"))
	}
	err := lock.Do(context.Background(), lock.Majority(mutexes...), func(_ context.Context, lease *lock.Lease) error {
		fmt.Println(lease.Name(), lease.Held())
		return nil
	})
	fmt.Println(err)
	// Output:
	// leader true
	// <nil>
}

func ExampleOnce() {
	locks, stop := open(nil)
	defer stop()
	ctx, reports := context.Background(), locks.Once("report", 48*time.Hour)

	for range 3 { // as three replicas do every night
		called, err := reports.Do(ctx, "2026-08-09", func(context.Context) error {
			fmt.Println("writing the report")
			return nil
		})
		fmt.Println(called, err)
	}
	// Output:
	// writing the report
	// true <nil>
	// false <nil>
	// false <nil>
}

// A function gets an error if its caller already holds the lock. Otherwise it would wait forever.
func ExampleMutex_Lock_deadlock() {
	locks, stop := open(nil)
	defer stop()

	m := locks.Mutex("order:11")
	err := lock.Do(context.Background(), m.Lock, func(ctx context.Context, _ *lock.Lease) error {
		_, err := m.Lock(ctx)
		return err
	})
	fmt.Println(errors.Is(err, lock.ErrDeadlock))
	// Output: true
}

// When a service closes its Locker, calls that wait for a lock return.
func ExampleLocker_Close() {
	locks, stop := open(nil)
	defer stop()
	ctx, m := context.Background(), locks.Mutex("order:12")

	if _, err := m.Lock(ctx); err != nil {
		fmt.Println(err)
		return
	}
	waiter := make(chan error)
	go func() {
		_, err := m.Lock(ctx)
		waiter <- err
	}()
	fmt.Println(locks.Close())
	fmt.Println(errors.Is(<-waiter, lock.ErrClosed))
	// Output:
	// <nil>
	// true
}

func ExampleMutex_TryLock() {
	locks, stop := open(nil)
	defer stop()
	ctx, m := context.Background(), locks.Mutex("order:4")

	lease, _ := m.TryLock(ctx)
	_, err := m.TryLock(ctx)
	fmt.Println(errors.Is(err, lock.ErrNotAcquired))
	fmt.Println(lease.Release(ctx))
	// Output:
	// true
	// <nil>
}

func ExampleMutex_Status() {
	locks, stop := open(nil)
	defer stop()
	ctx, m := context.Background(), locks.Mutex("order:5")

	lease, _ := m.Lock(ctx)
	status, _ := m.Status(ctx)
	fmt.Println(status.Holders, status.Holder == lease.ID())
	_ = lease.Release(ctx)
	status, _ = m.Status(ctx)
	fmt.Println(status.Holders)
	// Output:
	// 1 true
	// 0
}

func ExampleMutex_Adopt() {
	locks, stop := open(nil)
	defer stop()
	ctx, m := context.Background(), locks.Mutex("order:6")

	first, _ := m.Lock(ctx)
	// The token travels to another process, which takes over the lease.
	second, err := m.Adopt(ctx, first.Token())
	fmt.Println(err)
	fmt.Println(errors.Is(first.Release(ctx), lock.ErrLost))
	fmt.Println(second.Release(ctx))
	// Output:
	// <nil>
	// true
	// <nil>
}

func ExampleMutex_ForceUnlock() {
	locks, stop := open(nil)
	defer stop()
	ctx, m := context.Background(), locks.Mutex("order:7")

	lease, _ := m.Lock(ctx)
	held := lease.Context(ctx)
	fmt.Println(m.ForceUnlock(ctx))
	<-held.Done()
	fmt.Println(errors.Is(context.Cause(held), lock.ErrLost))
	// Output:
	// <nil>
	// true
}

func ExampleLease_Extend() {
	locks, stop := open(&lock.Options{NoRenew: true})
	defer stop()
	ctx := context.Background()

	lease, _ := locks.Mutex("order:8").Lock(ctx)
	defer lease.Release(ctx)
	fmt.Println(lease.Extend(ctx, time.Minute))
	fmt.Println(time.Until(lease.Deadline()) > 50*time.Second)
	// Output:
	// <nil>
	// true
}

func ExampleRWMutex() {
	locks, stop := open(nil)
	defer stop()
	ctx, config := context.Background(), locks.RWMutex("config")

	one, _ := config.RLock(ctx)
	two, _ := config.TryRLock(ctx)
	_, err := config.TryLock(ctx)
	fmt.Println(one.Held(), two.Held(), errors.Is(err, lock.ErrNotAcquired))
	_, _ = one.Release(ctx), two.Release(ctx)
	// Output: true true true
}

func ExampleSemaphore() {
	locks, stop := open(nil)
	defer stop()
	ctx, exports := context.Background(), locks.Semaphore("exports", 2)

	one, _ := exports.Acquire(ctx)
	two, _ := exports.Acquire(ctx)
	_, err := exports.TryAcquire(ctx)
	status, _ := exports.Status(ctx)
	fmt.Println(status.Holders, errors.Is(err, lock.ErrNotAcquired))
	_, _ = one.Release(ctx), two.Release(ctx)
	// Output: 2 true
}

// fencedWrite stores a value unless a holder with a greater fence has written before. In SQL it is
// UPDATE … SET value = $1, fence = $2 WHERE id = $3 AND fence <= $2.
var fencedWrite = redis.NewScript(`
if tonumber(redis.call('HGET', KEYS[1], 'fence') or '0') > tonumber(ARGV[1]) then
	return 0
end
redis.call('HSET', KEYS[1], 'fence', ARGV[1], 'value', ARGV[2])
return 1`)

func ExampleLease_Fence() {
	rdb := redis.NewClient(&redis.Options{Addr: addr})
	defer rdb.Close()
	locks, _ := lock.New(rdb, nil)
	defer locks.Close()
	ctx, m := context.Background(), locks.Mutex("order:9")

	paused, _ := m.Lock(ctx)
	old, _ := paused.Fence(ctx)
	_ = m.ForceUnlock(ctx) // as if its lease had expired while it was paused
	next, _ := m.Lock(ctx)
	latest, _ := next.Fence(ctx)

	written, _ := fencedWrite.Run(ctx, rdb, []string{"stock:9"}, latest, "by the next holder").Bool()
	fmt.Println(written)
	written, _ = fencedWrite.Run(ctx, rdb, []string{"stock:9"}, old, "too late").Bool()
	fmt.Println(written)
	// Output:
	// true
	// false
}

func ExampleOptions_observe() {
	locks, stop := open(&lock.Options{Observe: func(_ context.Context, e lock.Event) {
		fmt.Println(e.Name, e.Kind) // a counter with these labels, for example
		switch e.Kind {
		case lock.NotAcquired, lock.Released:
			// e.Waited and e.Held show which locks are busy.
		case lock.Lost, lock.Failed:
			fmt.Println("look into this:", e.Err)
		}
	}})
	defer stop()
	ctx, m := context.Background(), locks.Mutex("order:10")

	lease, _ := m.Lock(ctx)
	_, _ = m.TryLock(ctx)
	_ = lease.Release(ctx)
	// Output:
	// order:10 acquired
	// order:10 not acquired
	// order:10 released
}
