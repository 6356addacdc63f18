package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
)

// Triggers that arrive during a run cause exactly one more run. One mutex is for the run, and the other
// for the single caller that waits. If that caller fails or crashes, its run waits for the next trigger.
func ExampleMutex_oneMoreRun() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()

	trigger := func(ctx context.Context, run func(context.Context) error) error {
		next, err := locks.Mutex("reindex:next").TryLock(ctx)
		if errors.Is(err, lock.ErrNotAcquired) {
			return nil // a run that has not begun yet covers this trigger
		}
		if err != nil {
			return err
		}
		defer next.Release(ctx)
		return lock.Do(ctx, locks.Mutex("reindex").Lock, func(ctx context.Context, _ *lock.Lease) error {
			if err := next.Release(ctx); err != nil { // from now on, a trigger needs another run
				return err
			}
			return run(ctx)
		})
	}

	results := make(chan error)
	again := func(context.Context) error { fmt.Println("one more run"); return nil }
	err = trigger(context.Background(), func(context.Context) error {
		for range 3 {
			go func() { results <- trigger(context.Background(), again) }()
		}
		defer fmt.Println("the first run ends")
		return errors.Join(<-results, <-results) // two triggers return at once, and the third waits
	})
	if err := errors.Join(err, <-results); err != nil {
		log.Fatal(err)
	}
	// Output:
	// the first run ends
	// one more run
}
