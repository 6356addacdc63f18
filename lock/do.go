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
// Do returns the error of fn. If the lock cannot be acquired, Do returns the error of
// acquire without calling fn. A failed release is not an error, because the lock expires.
//
// If the lock was lost and fn returns an error, that error also matches [ErrLost], and names
// the lock and the cause. If fn returns nil, the loss is only logged.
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
		releaseErr := l.Release(ctx)
		if !errors.Is(releaseErr, ErrLost) {
			return
		}
		if err != nil {
			err = l.withLoss(err, releaseErr)
		} else if !l.isZero() {
			l.impl.locker().warn(ctx, "lock: the lock was lost before the work ended", releaseErr)
		}
	}()
	return fn(l.Context(ctx), l)
}

// withLoss returns the error of work whose lease was lost, so that it names the lock and the cause once.
func (l *Lease) withLoss(workErr, lossErr error) error {
	named, isNamed := errors.AsType[*opError](workErr)
	switch {
	case isNamed && named.name == l.Name() && errors.Is(named, ErrLost): // from Extend or Fence, for example
		return workErr
	case !l.isZero() && errors.Is(workErr, ErrLost) && errors.Is(workErr, l.impl.ended()):
		// The error is from context.Cause. Both checks are needed, because a group whose loss is found at its
		// release has ended with context.Canceled.
		return fmt.Errorf("lock: %q: %w", truncate(l.Name(), maxQuotedName), workErr)
	}
	// workErr is the first argument so that errors.As prefers it to the error of a failed renewal.
	return fmt.Errorf("%[2]w: %[1]w", workErr, lossErr)
}

// An AcquireFunc acquires a lock. Examples are the methods [Mutex.Lock], [Mutex.TryLock],
// [RWMutex.RLock] and [Semaphore.Acquire].
type AcquireFunc func(context.Context) (*Lease, error)

// Within returns an AcquireFunc that waits for at most the given time. Use it in HTTP
// handlers, where ctx usually has no deadline. If wait is zero or negative, it makes one
// attempt.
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

// oneAttempt is the context key that tells an AcquireFunc not to wait.
type oneAttempt struct{}
