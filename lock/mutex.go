package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// A Mutex is held by one caller at a time. It is safe for concurrent use.
type Mutex struct{ claim claim }

// Mutex returns the mutex with the given name. If the name is empty, its methods return
// an error.
func (l *Locker) Mutex(name string) *Mutex { return &Mutex{l.newClaim(name, mutex, 1)} }

// Lock acquires the lock. If it is held, Lock waits until it is free or ctx is done. In
// the second case it returns an error that matches ErrNotAcquired.
//
// ctx limits only the wait. The lease lasts until it is released.
func (m *Mutex) Lock(ctx context.Context) (*Lease, error) { return m.claim.acquire(ctx, true) }

// TryLock acquires the lock if it is free. Otherwise it returns ErrNotAcquired.
func (m *Mutex) TryLock(ctx context.Context) (*Lease, error) { return m.claim.acquire(ctx, false) }

// Adopt takes over the lease with the given token, which another process has acquired.
// That process loses it.
func (m *Mutex) Adopt(ctx context.Context, token string) (*Lease, error) {
	c := &m.claim
	err := c.ready()
	switch {
	case err != nil:
	case token == "":
		err = errors.New("the token is empty")
	case ctx.Err() != nil:
		err = endOf(ctx)
	}
	if err != nil {
		return nil, c.failed("adopt", err)
	}
	h, _ := c.locker.newHold(ctx, c)
	h.grant(time.Now(), c.locker.opts.TTL)
	adopted, err := c.adopt(ctx, &token, &h.secret)
	switch {
	case adopted:
		err = h.begin()
	case err == nil:
		err = fmt.Errorf("%w: no holder has this token", ErrLost)
	}
	if err == nil {
		return &h.lease, nil
	}
	h.end(err)
	c.locker.forget(h)
	if adopted || !errors.Is(err, ErrLost) { // give the lock back, so that the caller can try again unless others wait
		c.giveBack(ctx, h.secret, token)
	}
	return nil, c.failed("adopt", err)
}

// giveBack undoes an adoption in the background. It repeats this after a second, in case the adoption
// arrives late.
func (c *claim) giveBack(ctx context.Context, secret, token string) {
	l := c.locker
	back := func(ctx context.Context) error {
		_, err := c.adopt(ctx, &secret, &token)
		return err
	}
	l.mu.Lock()
	started := l.run(func() {
		_ = rediscall.Cleanup(ctx, back)
		if rediscall.Sleep(l.closing, lateness) {
			_ = rediscall.Cleanup(ctx, back)
		}
	})
	l.mu.Unlock()
	if !started { // after Close
		_ = rediscall.Cleanup(ctx, back)
	}
}

// Status returns the current state of the lock.
func (m *Mutex) Status(ctx context.Context) (Status, error) { return m.claim.status(ctx) }

// ForceUnlock takes the lock away from its holder. It is meant for operators.
func (m *Mutex) ForceUnlock(ctx context.Context) error {
	err := m.claim.ready()
	if err == nil {
		err = m.claim.unlock(ctx)
	}
	if err != nil {
		return m.claim.failed("unlock", err)
	}
	return nil
}

// A Status describes a lock at one moment.
type Status struct {
	Holders int           // 0 if the lock is free; more than 1 for readers and semaphores
	Holder  string        // Lease.ID of the holder; empty for readers and semaphores
	TTL     time.Duration // until the lock expires if it is not renewed
	Waiters int           // calls that wait for the lock, at most 100 of each process
}

// A claim is what a caller asks for: a lock, and the right to hold it exclusively, as a reader or with a
// permit.
type claim struct {
	locker  *Locker
	name    string
	keys    [4]any // strings, as prelude.lua describes them
	kind    kind
	permits int   // of a semaphore
	err     error // why it cannot be acquired
}

// A kind of holder, as the scripts call it.
type kind string

const (
	mutex  kind = "mutex"
	once   kind = "once"
	reader kind = "reader"
	permit kind = "permit"
)

// isShared reports whether there can be several holders.
func (k kind) isShared() bool { return k == reader || k == permit }

func (l *Locker) newClaim(name string, k kind, permits int) claim {
	c := claim{locker: l, name: name, kind: k, permits: permits, err: rediskey.CheckName(name)}
	if c.err == nil {
		c.setKeys(l.opts.Prefix, name)
	}
	return c
}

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

// ready returns why the lock cannot be used, if so.
func (c *claim) ready() error {
	if c.err != nil {
		return c.err
	}
	if c.locker.closing.Err() != nil {
		return ErrClosed
	}
	return nil
}

func (c *claim) failed(op string, err error) error { return &opError{op, c.name, err} }
