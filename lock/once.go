package lock

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
)

// A Once keeps several processes from doing the same work. It is safe for concurrent
// use.
type Once struct {
	locker *Locker
	name   string
	keep   time.Duration
}

// Once returns the Once with the given name, such as "report" or "webhook". It
// remembers for the duration keep what has been done.
func (l *Locker) Once(name string, keep time.Duration) *Once { return &Once{l, name, keep} }

// Do calls fn, unless a call with the same ID has already succeeded. It reports whether
// it called fn. The ID identifies the piece of work: the date of a nightly report, for
// example, or the ID of an event. An ID that is empty or above 64 KiB is an error.
//
// If another process is doing the work, Do waits. If that process fails or crashes, Do
// calls fn itself. So fn must tolerate that an earlier call was interrupted.
//
// If fn was called, Do returns its error. The context passed to fn is canceled if
// another process may take over. An error of fn then also matches ErrLost.
func (o *Once) Do(ctx context.Context, id string, fn func(context.Context) error) (called bool, err error) {
	c, err := o.claim(id)
	if err != nil {
		return false, &opError{"do", o.name, err}
	}
	if fn == nil {
		return false, errNil
	}
	lease, err := c.acquire(ctx, true)
	if errors.Is(err, errDone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, lease.during(ctx, func(ctx context.Context, _ *Lease) error {
		err := fn(ctx)
		if err == nil {
			lease.holding.(*hold).complete(o.keep)
		}
		return err
	})
}

// claim returns the claim for the piece of work with the given ID. No mutex has its key.
func (o *Once) claim(id string) (*claim, error) {
	switch {
	case o.name == "" || id == "":
		return nil, errors.New("the name or the ID is empty")
	case strings.Contains(o.name, ":"):
		return nil, errors.New("the name contains a colon") // "a:b" + "c" and "a" + "b:c" would be the same
	}
	if err := cmp.Or(
		checkLength("the name", o.name, maxName),
		checkLength("the ID", id, maxName),
		checkTime("the time to remember", o.keep),
	); err != nil {
		return nil, err
	}
	c := &claim{locker: o.locker, name: o.name + ":" + id, kind: once, permits: 1, ttl: o.locker.opts.TTL, millis: o.locker.ttl}
	c.setKeys(o.locker.opts.Prefix, "~once:"+c.name)
	return c, nil
}
