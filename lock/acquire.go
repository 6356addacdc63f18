package lock

import (
	"context"
	"errors"
	"fmt"
)

// acquire acquires the lock. If it is held, acquire either waits or returns ErrNotAcquired.
func (c *claim) acquire(ctx context.Context, wait bool) (*Lease, error) {
	if err := c.ready(); err != nil {
		return nil, c.failed("acquire", err)
	}
	if err := ctx.Err(); err != nil {
		return nil, c.failed("acquire", endOf(ctx))
	}
	wait = wait && ctx.Value(oneAttempt{}) == nil
	if wait && c.isHeldBy(ctx) {
		return nil, c.failed("acquire", ErrDeadlock)
	}
	h, contended := c.locker.newHold(ctx, c)
	err := error(ErrNotAcquired)
	try := !contended || !wait // otherwise it would pass the waiters of this process
	if try {
		err = h.try(wait)
	}
	if wait && errors.Is(err, ErrNotAcquired) {
		err = h.wait(try)
	}
	acquired := err == nil
	if acquired {
		err = h.begin()
	}
	if err == nil {
		return &h.lease, nil
	}
	h.abandon(err, acquired)
	if acquired && h.waited && errors.Is(err, ErrLost) && !errors.Is(err, ErrNotAcquired) {
		// It was its turn, but this process stood still.
		if ctx.Err() == nil {
			return c.acquire(ctx, wait)
		}
		err = fmt.Errorf("%w: %w", ErrNotAcquired, endOf(ctx))
	}
	return nil, h.notAcquired(err)
}

// try asks Redis for the lock once. If the caller does not wait, it also finds out why a mutex is
// refused: another holder has it, an earlier request of this call has acquired it, or the key is
// not a lock.
func (h *hold) try(wait bool) error {
	c := h.claim
	h.grant(h.called, c.locker.opts.TTL) // which only counts if the request succeeds
	if c.kind == mutex {
		acquired, err := c.set(h.ctx, &h.secret)
		if acquired || err != nil {
			return err
		}
		if wait { // then the queue finds out
			return ErrNotAcquired
		}
	}
	return c.take(h.ctx, &h.secret)
}
