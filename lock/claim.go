package lock

import (
	"cmp"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// A claim is what a caller asks for: a lock, and the right to hold it exclusively, as a reader or with a
// permit.
type claim struct {
	locker  *Locker
	name    string
	keys    [4]any // strings, as prelude.lua describes them
	kind    kind
	ttl     time.Duration
	millis  any   // ttl, boxed once
	permits int   // of a semaphore
	err     error // why it cannot be acquired
	ttlErr  error // likewise, until withTTL replaces the TTL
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
	c := claim{locker: l, name: name, kind: k, permits: permits, ttl: l.opts.TTL, millis: l.ttl, err: checkName(name)}
	if c.err == nil {
		c.setKeys(l.opts.Prefix, name)
	}
	return c
}

// setKeys sets the keys that prelude.lua describes. It builds them in one piece, because every call
// of Locker.Mutex does this.
func (c *claim) setKeys(prefix, name string) {
	of := func(kind string) string { return companion(prefix, kind, name) }
	c.keys = [...]any{prefix + name, of("queue"), of("waiters"), of("holders")}
}

func (c *claim) key() string { return c.keys[0].(string) }

// ready returns why the lock cannot be used, if so.
func (c *claim) ready() error {
	if err := cmp.Or(c.err, c.ttlErr); err != nil {
		return err
	}
	if c.locker.closing.Err() != nil {
		return ErrClosed
	}
	return nil
}

func (c *claim) failed(op string, err error) error { return &opError{op, c.name, err} }

// withTTL returns a copy of c with another TTL.
func (c *claim) withTTL(ttl time.Duration) claim {
	changed := *c
	changed.ttl, changed.millis = ttl.Truncate(time.Millisecond), ttl.Milliseconds()
	changed.ttlErr = checkTime("the TTL", ttl)
	return changed
}

// firstLease returns for how long Redis reserves the lock for a waiter whose turn has come.
func (c *claim) firstLease() time.Duration { return min(max(c.ttl, minFirstLease), maxFirstLease) }

// maxOutage returns for how long a waiter outlasts failures of Redis. Like the time limit of every
// other call, it does not depend on WithTTL.
func (c *claim) maxOutage() time.Duration { return max(c.locker.opts.TTL, maxFirstLease) }

// maxName is the greatest length of a name, and of an ID of a Once, in bytes.
const maxName = 64 << 10

// checkName returns an error if no lock can have this name.
func checkName(name string) error {
	err := cmp.Or(checkLength("the name", name, maxName), rediskey.CheckName(truncate(name, maxQuotedName)))
	if err != nil {
		return markedError{err, ErrInvalidName}
	}
	return nil
}

// companion returns the companion key of the given kind of the lock prefix + name.
func companion(prefix, kind, name string) string {
	if prefix != "" {
		return rediskey.Companion(prefix, kind, name)
	}
	before, after := rediskey.Tag(name)
	if before == "" {
		before = ":" // or the names "a" and "{a}" would share their companions
	}
	return "~" + kind + ":" + before + name + after
}
