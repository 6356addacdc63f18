package lock

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Do acquires a lock, calls fn and releases the lock, even if fn panics. The context
// passed to fn is canceled if the lock is lost.
//
// If the lock cannot be acquired, fn is not called and Do returns the error of acquire.
// Otherwise it returns the error of fn. A failed release is not an error: the lock
// expires. If the lock was lost, an error of fn also matches ErrLost. If fn returns nil
// all the same, the loss is logged.
func Do(ctx context.Context, acquire AcquireFunc, fn func(context.Context, *Lease) error) error {
	if acquire == nil || fn == nil {
		return errNil
	}
	lease, err := acquire(ctx)
	if err != nil {
		return err
	}
	return lease.during(ctx, fn)
}

// during calls fn and releases the lease.
func (l *Lease) during(ctx context.Context, fn func(context.Context, *Lease) error) (err error) {
	defer func() {
		switch ended := l.Release(ctx); {
		case !errors.Is(ended, ErrLost) || errors.Is(err, ErrLost):
		case err != nil:
			err = fmt.Errorf("%w: %w", ended, err)
		case !l.isZero():
			l.impl.locker().warn(ctx, "lock: the lock was lost before the work ended", ended)
		}
	}()
	return fn(l.Context(ctx), l)
}

// An AcquireFunc acquires a lock. Examples are the methods Mutex.Lock, Mutex.TryLock,
// RWMutex.RLock and Semaphore.Acquire.
type AcquireFunc func(context.Context) (*Lease, error)

// Within returns an AcquireFunc that waits for at most the given time. Use it in HTTP
// handlers, where ctx usually has no deadline.
func Within(wait time.Duration, acquire AcquireFunc) AcquireFunc {
	return func(ctx context.Context) (*Lease, error) {
		if acquire == nil {
			return nil, errNil
		}
		if wait <= 0 {
			return acquire(context.WithValue(ctx, oneAttempt{}, true))
		}
		ctx, cancel := context.WithTimeoutCause(ctx, wait, waitedError(wait))
		defer cancel()
		return acquire(ctx)
	}
}

// oneAttempt is the key of a context under which calls do not wait.
type oneAttempt struct{}
