package lock

import (
	"cmp"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// A lockSpec is what a caller asks for: a lock, and the right to hold it exclusively, as a reader or
// with a permit.
type lockSpec struct {
	locker  *Locker
	name    string
	keys    [4]any // the keys that prelude.lua describes, boxed once to save allocations
	kind    kind
	isTerm  bool // whether the leases are terms of Lead
	ttl     time.Duration
	millis  any   // ttl in milliseconds, boxed once
	permits int   // number of holders that a semaphore admits
	err     error // why the name or the number of permits is invalid
	ttlErr  error // why the TTL is invalid; apart from err, because withTTL replaces it
}

// A kind is a kind of holder, as the scripts call it.
type kind string

const (
	mutex  kind = "mutex"
	once   kind = "once"
	reader kind = "reader"
	permit kind = "permit"
)

// isShared reports whether there can be several holders.
func (k kind) isShared() bool { return k == reader || k == permit }

func (l *Locker) newSpec(name string, k kind, permits int) lockSpec {
	s := lockSpec{locker: l, name: name, kind: k, permits: permits, ttl: l.opts.TTL, millis: l.ttl, err: checkName(name)}
	if s.err == nil {
		s.setKeys(l.opts.Prefix, name)
	}
	return s
}

// setKeys sets the keys that prelude.lua describes.
func (s *lockSpec) setKeys(prefix, name string) {
	of := func(kind string) string { return lockfmt.Companion(prefix, kind, name) }
	s.keys = [...]any{prefix + name, of(lockfmt.Queue), of(lockfmt.Waiters), of(lockfmt.Holders)}
}

func (s *lockSpec) key() string { return s.keys[0].(string) }

// ready returns an error if the arguments are invalid or the Locker is closed.
func (s *lockSpec) ready() error {
	if err := cmp.Or(s.err, s.ttlErr); err != nil {
		return err
	}
	if s.locker.closing.Err() != nil {
		return ErrClosed
	}
	return nil
}

// failed wraps err with the operation and the name of the lock.
func (s *lockSpec) failed(op string, err error) error { return &opError{op, s.name, err} }

// withTTL returns a copy of s with another TTL.
func (s *lockSpec) withTTL(ttl time.Duration) lockSpec {
	changed := *s
	changed.ttl, changed.millis = ttl.Truncate(time.Millisecond), ttl.Milliseconds()
	changed.ttlErr = checkTime("the TTL", ttl)
	return changed
}

// firstLease returns for how long Redis reserves the lock for a waiter whose turn has come.
func (s *lockSpec) firstLease() time.Duration { return min(max(s.ttl, minFirstLease), maxFirstLease) }

// maxOutage returns for how long a waiter survives failures of Redis. Like the time limit of every
// other call, it does not depend on WithTTL.
func (s *lockSpec) maxOutage() time.Duration { return max(s.locker.opts.TTL, maxFirstLease) }

// maxName is the maximum length of a name, and of an ID of a Once, in bytes.
const maxName = 64 << 10

// checkName returns an error if no lock can have this name.
func checkName(name string) error {
	err := cmp.Or(checkLength("the name", name, maxName), rediskey.CheckName(truncate(name, maxQuotedName)))
	if err != nil {
		return sentinelError{err, ErrInvalidName}
	}
	return nil
}
