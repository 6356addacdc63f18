package lock

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// A Lease is one acquisition of a lock. It is renewed until it is released. It is safe
// for concurrent use.
type Lease struct{ impl leaseImpl }

// A leaseImpl implements a Lease: an acquisition of one lock, or a group of leases.
type leaseImpl interface {
	newContext(parent context.Context, lease leaseImpl) context.Context
	fence(ctx context.Context) (int64, error)
	release(ctx context.Context) error
	extend(ctx context.Context, ttl time.Duration) error
	held() bool
	ended() error // why it is not held; nil while it is
	deadline() time.Time
	name() string
	id() string
	shareToken() string
	locker() *Locker         // the Locker that logs failures; for a group, that of its first mutex
	blocks(s *lockSpec) bool // reports whether a caller that asks for s may have to wait for the release
}

// isZero reports whether l was not returned by this package. Such a lease counts as lost.
func (l *Lease) isZero() bool { return l == nil || l.impl == nil }

// Context returns a copy of parent that is canceled with cause ErrLost if the lease is
// lost. This works even if Redis cannot be reached. The copy uses memory until parent
// or the lease ends.
func (l *Lease) Context(parent context.Context) context.Context {
	if l.isZero() {
		ctx, cancel := context.WithCancelCause(parent)
		cancel(ErrLost)
		return ctx
	}
	return l.impl.newContext(parent, l.impl)
}

// Release releases the lock, even if ctx is done. It returns ErrLost if the
// lease was lost. After any other error the release is retried in the background until
// the lock expires, so most callers can ignore the error.
func (l *Lease) Release(ctx context.Context) error {
	if l.isZero() {
		return ErrLost
	}
	return l.impl.release(ctx)
}

// Extend makes the lock last at least ttl from now. The lease ends about 1% earlier, so
// that the work under it has time to stop.
//
// After an error the lease keeps its deadline. If Redis has extended the lock all the same, the
// lock is released when the lease expires.
func (l *Lease) Extend(ctx context.Context, ttl time.Duration) error {
	if l.isZero() {
		return ErrLost
	}
	if err := checkTime("the TTL", ttl); err != nil {
		return &opError{"extend", l.Name(), err}
	}
	return l.impl.extend(ctx, ttl.Truncate(time.Millisecond))
}

// Held reports whether the lease is still valid according to the local clock.
func (l *Lease) Held() bool { return !l.isZero() && l.impl.held() }

// Deadline returns when the lease expires if it is not renewed.
func (l *Lease) Deadline() time.Time {
	if l.isZero() {
		return time.Time{}
	}
	return l.impl.deadline()
}

// Name returns the name of the lock.
func (l *Lease) Name() string {
	if l.isZero() {
		return ""
	}
	return l.impl.name()
}

// ID identifies the lease in logs, events and Status. It is not a secret.
func (l *Lease) ID() string {
	if l.isZero() {
		return ""
	}
	return l.impl.id()
}

// Token returns the secret with which another process can release or take over the lease
// of a mutex. See [Mutex.Release] and [Mutex.Adopt].
//
// Such a transfer ends the lease with ErrLost, but it is intended, so [Options.Observe] sees
// Released and not Lost. With [Options.NoRenew], the same is true if the lease expires
// unclaimed after a call of Token, unless this process has an active [Lease.Context] for
// it. If the process calls Release after that expiry, a Lost event follows.
//
// A Locker learns of a transfer by Pub/Sub. If it cannot subscribe, as with a Ring, it cannot
// tell a transfer from an eviction, and work in progress counts as lost. Observers then see
// Lost if the lease has an active Context, or if one of its methods finds the lock gone.
// Otherwise they see Released, and a Lost event follows if the process calls Release.
func (l *Lease) Token() string {
	if l.isZero() {
		return ""
	}
	return l.impl.shareToken()
}

// LogValue implements [slog.LogValuer]. It returns the name and the ID, but not the token.
func (l *Lease) LogValue() slog.Value {
	return slog.GroupValue(slog.String("name", l.Name()), slog.String("id", l.ID()))
}

// String returns the name and the ID, but not the token.
func (l *Lease) String() string {
	return fmt.Sprintf("lease %s of %q", l.ID(), l.Name())
}

// GoString returns the same as String.
func (l *Lease) GoString() string { return l.String() }
