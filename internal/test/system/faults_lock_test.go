package system_test

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// notAcquired are errors that must not be returned for a failure of Redis.
var notAcquired = []error{lock.ErrNotAcquired, lock.ErrLost, lock.ErrClosed}

// lease is the TTL of leases that a fault ends, and longLease of leases that survive it.
const (
	lease     = 1500 * time.Millisecond
	longLease = 4 * lease
)

// soon is how late a timer can be on a busy machine.
const soon = 10 * time.Second

func (c *check) locker(opts *lock.Options) *lock.Locker {
	if opts == nil {
		opts = &lock.Options{}
	}
	if opts.TTL == 0 {
		opts.TTL = lease
	}
	l, err := lock.New(c.client, opts)
	require.NoError(c, err)
	c.cleanup(func() { _ = l.Close() })
	return l
}

// name returns the name of a new lock.
func (c *check) name() string { return redistest.ID() + c.world.tag }

func (c *check) hold(l *lock.Locker, name string) *lock.Lease {
	held, err := c.acquire(l.Mutex(name).Lock)
	require.NoError(c, err)
	return held
}

// acquire repeats an acquisition if the reply came only after the TTL, as on a busy machine.
func (c *check) acquire(from func(context.Context) (*lock.Lease, error)) (*lock.Lease, error) {
	for {
		held, err := from(c)
		if c.Err() != nil || !errors.Is(err, lock.ErrLost) {
			return held, err
		}
	}
}

func (c *check) lockReads(l *lock.Locker) ops {
	name := c.name()
	return ops{
		"Status":                func(ctx context.Context) error { _, err := l.Mutex(name).Status(ctx); return err },
		"Status of a semaphore": func(ctx context.Context) error { _, err := l.Semaphore(name, 2).Status(ctx); return err },
	}
}

// acquisitions returns operations on free locks. Each has been held before.
func (c *check) acquisitions(l *lock.Locker) ops {
	all := ops{}
	for what, acquire := range map[string]func(name string) lock.AcquireFunc{
		"Lock":    func(name string) lock.AcquireFunc { return l.Mutex(name).Lock },
		"TryLock": func(name string) lock.AcquireFunc { return l.Mutex(name).TryLock },
		"RLock":   func(name string) lock.AcquireFunc { return l.RWMutex(name).RLock },
		"Acquire": func(name string) lock.AcquireFunc { return l.Semaphore(name, 2).Acquire },
	} {
		name := c.name()
		require.NoError(c, c.hold(l, name).Release(c))
		all[what] = c.acquireAndRelease(acquire(name))
	}
	return all
}

func (c *check) acquireAndRelease(acquire lock.AcquireFunc) func(context.Context) error {
	return func(context.Context) error {
		held, err := c.acquire(acquire)
		if err == nil {
			err = held.Release(c)
		}
		return err
	}
}

// lostInTime checks that the lease ends with ErrLost within a TTL.
func (c *check) lostInTime(held *lock.Lease) {
	ctx, began := held.Context(c), time.Now()
	select {
	case <-ctx.Done():
	case <-c.Done():
	case <-time.After(redistest.Patience):
	}
	require.ErrorIs(c, context.Cause(ctx), lock.ErrLost)
	require.Less(c, time.Since(began), lease+soon)
	require.False(c, held.Held())
}

// holdLong returns a lease that does not expire during the test.
func (c *check) holdLong() *lock.Lease {
	return c.hold(c.locker(&lock.Options{TTL: 2 * redistest.Patience}), c.name())
}

// overtaken checks that another caller can acquire the lock of a lost lease, and that its holder
// learns of the loss from its next request.
func (c *check) overtaken(held *lock.Lease) {
	other := c.takenOver(held.Name())
	// go-redis has one pool for commands and one for pipelines. For up to a second after a failover,
	// either can still return the error of a dial to the old master.
	settled := func(call func() error) (err error) {
		c.eventually(func() bool {
			err = call()
			return errors.Is(err, lock.ErrLost) || !errors.Is(err, syscall.ECONNREFUSED)
		}, "a connection")
		return err
	}
	require.ErrorIs(c, settled(func() error { return held.Extend(c, lease) }), lock.ErrLost)
	require.ErrorIs(c, context.Cause(held.Context(c)), lock.ErrLost)
	require.ErrorIs(c, held.Release(c), lock.ErrLost)
	require.NoError(c, settled(func() error { return other.Release(c) }), "the one who lost it has not released the other's")
}

// takenOver acquires a lock that must be free.
func (c *check) takenOver(name string) *lock.Lease {
	other, err := c.acquire(c.locker(&lock.Options{TTL: longLease}).Mutex(name).TryLock)
	require.NoError(c, err)
	return other
}

// countedLocks acquires one lock in several goroutines. Fences must grow, and two may hold the lock
// only if the fault loses writes.
func (c *check) countedLocks(loses bool) {
	var fence atomic.Int64
	var latest atomic.Pointer[lock.Lease]
	name := c.name()
	lockers := make([]*lock.Locker, 8)
	for i := range lockers {
		lockers[i] = c.locker(nil)
	}
	c.underLoad(func(worker int) error {
		ctx, cancel := context.WithTimeout(c, redistest.Patience)
		defer cancel()
		highest := fence.Load()
		held, err := c.acquire(func(context.Context) (*lock.Lease, error) { return lockers[worker].Mutex(name).Lock(ctx) })
		if err != nil {
			return err
		}
		if number, err := held.Fence(ctx); err == nil {
			if number <= highest {
				c.Errorf("the fence is %d, and was %d", number, highest)
			}
			for old := fence.Load(); old < number && !fence.CompareAndSwap(old, number); old = fence.Load() {
			}
		}
		if other := latest.Swap(held); other.Held() && held.Held() && !loses {
			c.Errorf("two hold the lock, %v and %v", other, held)
		}
		until := held.Deadline()
		err = held.Release(c)
		if errors.Is(err, lock.ErrLost) && (loses || time.Now().After(until)) {
			err = nil
		}
		return err
	}, notAcquired...)
}
