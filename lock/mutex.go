package lock

import (
	"context"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A Mutex is held by one caller at a time. It is safe for concurrent use.
type Mutex struct{ spec lockSpec }

// Mutex returns the mutex with the given name. If the name is empty, begins with ~ or is
// longer than 64 KiB, its methods return an error.
func (l *Locker) Mutex(name string) *Mutex { return &Mutex{l.newSpec(name, mutex, 1)} }

// WithTTL returns a copy of m whose leases have the given TTL instead of [Options.TTL]. The
// copy refers to the same lock. If ttl is below a millisecond or above 100 years, the
// methods of the copy return an error.
func (m *Mutex) WithTTL(ttl time.Duration) *Mutex { return &Mutex{m.spec.withTTL(ttl)} }

// Lock acquires the lock, waiting until it is free. If ctx is done while another holder has
// the lock, Lock returns an error that matches [ErrNotAcquired].
//
// ctx limits only the wait. The lease lasts until it is released.
func (m *Mutex) Lock(ctx context.Context) (*Lease, error) { return m.spec.acquire(ctx, waitIfHeld) }

// TryLock acquires the lock if it is free. Otherwise it returns ErrNotAcquired.
func (m *Mutex) TryLock(ctx context.Context) (*Lease, error) { return m.spec.acquire(ctx, failIfHeld) }

// Status returns the current state of the lock. Reading the label of another Locker takes
// a second round trip.
func (m *Mutex) Status(ctx context.Context) (Status, error) {
	status, err := m.spec.status(ctx)
	status.Held = status.Holders > 0
	return status, err
}

// ForceUnlock takes the lock away from its holder, and cancels the holder's context at once.
// It is meant for operators. If the key is deleted in another way, a holder that can reach
// Redis notices within one TTL.
//
// After an error, check [Mutex.Status] before calling ForceUnlock again. The first call may
// have succeeded, and a second one would evict the next holder.
func (m *Mutex) ForceUnlock(ctx context.Context) error {
	if err := m.spec.ready(); err != nil {
		return m.spec.failed("unlock", err)
	}
	err := m.spec.forceUnlock(ctx)
	if rediscall.MayHaveExecuted(err) {
		err = sentinelError{err, ErrUnknown}
	}
	if err != nil {
		return m.spec.failed("unlock", err)
	}
	return nil
}

// A Status describes a lock at one moment.
type Status struct {
	Holders int           // 0 if the lock is free; more than 1 for readers and semaphores
	Holder  string        // Lease.ID of the holder; empty for readers and semaphores
	TTL     time.Duration // time until the lock expires if it is not renewed
	Waiters int           // calls that wait for the lock, counting at most 100 per process

	// Label is the holder's Options.Label. It is stored in the background, so it can be
	// empty in the first 200 ms of a lease. It is empty for readers and semaphores.
	Label string `json:",omitempty"`

	// Held reports whether the lock has a holder. Only Mutex.Status sets it.
	//
	// Deprecated: Use Holders.
	Held bool `json:"-"`
}
