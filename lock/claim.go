package lock

import "github.com/redispatterns/redispatterns/internal/rediskey"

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

// setKeys sets the keys that prelude.lua describes. It builds them in one piece, because every call
// of Locker.Mutex does this.
func (c *claim) setKeys(prefix, name string) {
	of := func(kind string) string { return rediskey.Companion(prefix, kind, name) }
	c.keys = [...]any{prefix + name, of("queue"), of("waiters"), of("holders")}
}

func (c *claim) key() string { return c.keys[0].(string) }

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
