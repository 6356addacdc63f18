// Package lock provides distributed locks on Redis with automatic lease renewal: a mutex,
// a read-write mutex and a semaphore.
//
//	locks, err := lock.New(client, nil)
//	...
//	err = lock.Do(ctx, locks.Mutex("order:12345").Lock, func(ctx context.Context, _ *lock.Lease) error {
//		return ship(ctx, order)
//	})
//
// A lock is a Redis key with a TTL, and a [Lease] is one acquisition of it. Every lease
// starts with its full TTL and is renewed in the background. If the holder crashes, the
// lock is free again within [Options.TTL], or the TTL given to [Mutex.WithTTL]. Waiters
// acquire the lock roughly in the order in which they arrived.
//
// [Locker.Lead] provides leader election. A [Once] deduplicates cron jobs, webhooks and
// requests with an idempotency key. [All] acquires several mutexes without deadlock, and
// [Majority] implements Redlock.
//
// # When mutual exclusion can fail
//
// Two processes can hold a lock at once if one is paused for longer than the TTL, or if
// Redis fails over. The context of the first holder is canceled, but a write may already
// be in flight. If that would do harm, send a fencing token ([Lease.Fence]) with each
// write and have the database reject lower numbers.
//
// Apart from such failures, two holders are impossible. In the source, acquire.go gives the
// argument, and queue.go the five steps by which a lock passes to a waiter.
//
// The guide has a recipe for each common task:
// https://github.com/redispatterns/redispatterns/blob/main/docs/locks.md
package lock
