package lock

import (
	"context"
	"fmt"
	"time"
)

// An RWMutex is held by any number of readers or by one writer. It is safe for
// concurrent use.
type RWMutex struct{ read, write lockSpec }

// RWMutex returns the read-write mutex with the given name. Its write lock is the same
// lock as the Mutex with that name.
func (l *Locker) RWMutex(name string) *RWMutex {
	return &RWMutex{read: l.newSpec(name, reader, 1), write: l.newSpec(name, mutex, 1)}
}

// WithTTL returns a copy of m whose leases have the given TTL, as Mutex.WithTTL does.
func (m *RWMutex) WithTTL(ttl time.Duration) *RWMutex {
	return &RWMutex{read: m.read.withTTL(ttl), write: m.write.withTTL(ttl)}
}

// Lock acquires the lock for writing, as Mutex.Lock does.
func (m *RWMutex) Lock(ctx context.Context) (*Lease, error) { return m.write.acquire(ctx, waitIfHeld) }

// TryLock acquires the lock for writing, as Mutex.TryLock does.
func (m *RWMutex) TryLock(ctx context.Context) (*Lease, error) {
	return m.write.acquire(ctx, failIfHeld)
}

// RLock acquires the lock for reading. It waits as Mutex.Lock does.
func (m *RWMutex) RLock(ctx context.Context) (*Lease, error) { return m.read.acquire(ctx, waitIfHeld) }

// TryRLock acquires the lock for reading if there is no writer. Otherwise it returns
// ErrNotAcquired.
func (m *RWMutex) TryRLock(ctx context.Context) (*Lease, error) {
	return m.read.acquire(ctx, failIfHeld)
}

// Status returns the current state of the lock.
func (m *RWMutex) Status(ctx context.Context) (Status, error) { return m.write.status(ctx) }

// A Semaphore is held by a limited number of callers. It is safe for concurrent use.
type Semaphore struct{ spec lockSpec }

// Semaphore returns the semaphore with the given name. At most the given number of
// callers hold it at a time.
//
// If processes pass different numbers, as during a deployment, a caller enters only while
// there are fewer holders than its own number. All callers share one queue, so a waiter
// with a small number delays those behind it. Letting them overtake it would starve it.
func (l *Locker) Semaphore(name string, permits int) *Semaphore {
	spec := l.newSpec(name, permit, permits)
	if permits < 1 && spec.err == nil {
		spec.err = fmt.Errorf("the number of permits is %d, must be at least 1", permits)
	}
	return &Semaphore{spec}
}

// WithTTL returns a copy of s whose leases have the given TTL, as Mutex.WithTTL does.
func (s *Semaphore) WithTTL(ttl time.Duration) *Semaphore { return &Semaphore{s.spec.withTTL(ttl)} }

// Acquire acquires a permit. It waits as Mutex.Lock does.
func (s *Semaphore) Acquire(ctx context.Context) (*Lease, error) {
	return s.spec.acquire(ctx, waitIfHeld)
}

// TryAcquire acquires a permit if one is free. Otherwise it returns ErrNotAcquired.
func (s *Semaphore) TryAcquire(ctx context.Context) (*Lease, error) {
	return s.spec.acquire(ctx, failIfHeld)
}

// Status returns the current state of the semaphore.
func (s *Semaphore) Status(ctx context.Context) (Status, error) { return s.spec.status(ctx) }
