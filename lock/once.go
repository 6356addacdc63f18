package lock

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
)

// A Once deduplicates work across processes, such as cron jobs and webhooks. It is safe for
// concurrent use.
type Once struct {
	locker *Locker
	name   string
	keep   time.Duration
}

// Once returns the Once with the given name, such as "report" or "webhook". It
// remembers finished work for the duration keep. If the name is empty or contains a
// colon, its methods return an error.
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
// Options.NoRenew and MaxHold apply to the work as they do to any lease.
//
// If fn succeeds while Redis is unavailable or refuses writes, Do keeps trying to record
// the success: for at least 5 seconds, and then until ctx is done or the lease has one
// second left. A permanent refusal such as NOPERM ends the attempts at once. If they fail,
// Do logs that and returns nil, and a later call does the work again.
func (o *Once) Do(ctx context.Context, id string, fn func(context.Context) error) (called bool, err error) {
	return o.do(ctx, id, waitIfHeld, fn)
}

// TryDo is like Do, but does not wait. While the work runs elsewhere, it returns an error
// that matches ErrNotAcquired. That work may still fail, so the error does not mean that
// it is done. For finished work TryDo returns false and nil, as Do does.
func (o *Once) TryDo(ctx context.Context, id string, fn func(context.Context) error) (called bool, err error) {
	return o.do(ctx, id, failIfHeld, fn)
}

func (o *Once) do(ctx context.Context, id string, mode waitMode, fn func(context.Context) error) (called bool, err error) {
	s, err := o.spec(id)
	if err != nil {
		return false, &opError{"do", o.name, err}
	}
	if fn == nil {
		return false, errNil
	}
	lease, err := s.acquire(ctx, mode)
	if errors.Is(err, errDone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, lease.during(ctx, func(ctx context.Context, _ *Lease) error {
		if err := fn(ctx); err != nil {
			return err
		}
		_, _ = lease.impl.(*acquisition).complete(o.keep, "") // the work has succeeded, so a failure is only logged
		return nil
	})
}

// Forget deletes the record and the result of finished work, so that the next call with
// this ID does the work again. If the work is running or unknown, Forget does nothing and
// returns nil.
func (o *Once) Forget(ctx context.Context, id string) error {
	s, err := o.spec(id)
	if err != nil {
		return &opError{"forget", o.name, err}
	}
	if err := s.ready(); err != nil {
		return s.failed("forget", err)
	}
	if err := s.deleteDoneRecord(ctx); err != nil {
		return s.failed("forget", err)
	}
	return nil
}

// A OnceStatus describes one piece of work at one moment. If it is neither running nor
// done, it has not begun, has failed, or has been forgotten.
type OnceStatus struct {
	Running bool // whether a process is doing the work, or crashed less than a TTL ago
	Done    bool // whether the work has succeeded, as far as Redis remembers

	// Label is the Options.Label of the process that is doing the work. Like Status.Label,
	// it can be empty in the first 200 ms. It is empty unless Running is set.
	Label string `json:",omitempty"`
}

// Status returns the state of the work with the given ID, and changes nothing. Reading
// the label of another Locker takes a second round trip.
func (o *Once) Status(ctx context.Context, id string) (OnceStatus, error) {
	s, err := o.spec(id)
	if err != nil {
		return OnceStatus{}, &opError{"status of", o.name, err}
	}
	if err := s.ready(); err != nil {
		return OnceStatus{}, s.failed("status of", err)
	}
	value, err := command(ctx, o.locker.client, "get", s.key())
	switch {
	case err == redis.Nil:
		return OnceStatus{}, nil
	case err != nil:
		return OnceStatus{}, s.failed("status of", err)
	case value == lockfmt.Done:
		return OnceStatus{Done: true}, nil
	}
	return OnceStatus{Running: true, Label: o.locker.labelOf(ctx, value)}, nil
}

// spec returns the lock for the piece of work with the given ID. No mutex has its key.
func (o *Once) spec(id string) (*lockSpec, error) {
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
	l := o.locker
	s := &lockSpec{locker: l, name: o.name + ":" + id, kind: once, permits: 1, ttl: l.opts.TTL, millis: l.ttl}
	s.setKeys(l.opts.Prefix, lockfmt.OncePrefix+s.name)
	return s, nil
}
