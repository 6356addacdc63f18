package session

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
)

// An Observer receives the events of a Store, for audit logs and metrics.
//
// Observe runs in the call that caused the event, with the values of its context. It must
// be quick and safe for concurrent use, and must not call the Manager.
type Observer interface {
	Observe(ctx context.Context, e Event)
}

// ObserverFunc adapts a function to an Observer.
type ObserverFunc func(ctx context.Context, e Event)

// Observe calls f, unless it is nil.
func (f ObserverFunc) Observe(ctx context.Context, e Event) {
	if f != nil {
		f(ctx, e)
	}
}

// An Event is something that happened to a session. It contains no token, and of the
// session's data only the user. Expiry happens in Redis and has no event.
type Event struct {
	Kind EventKind
	ID   string // of the session; empty if a failure concerns several
	User string // the text of Options.UserField; empty for a guest
	Err  error  // the cause, if Kind is Failed
}

// An EventKind says what happened to a session.
type EventKind int

// The kinds of events.
const (
	Started   EventKind = iota + 1 // by Start, Remember or GetOrStart
	Rotated                        // its token was replaced
	Ended                          // by a logout, or by a new login in the same browser
	Displaced                      // it was ended to keep within Options.MaxPerUser
	Failed                         // a step failed whose error no caller sees, such as a renewal
)

// String returns the name of k in lower case, which suits a metric label.
func (k EventKind) String() string {
	if k < Started || k > Failed {
		return "EventKind(" + strconv.Itoa(int(k)) + ")"
	}
	return [...]string{Started: "started", Rotated: "rotated", Ended: "ended", Displaced: "displaced", Failed: "failed"}[k]
}

func (s *Store[T]) observe(ctx context.Context, kind EventKind, user string, ids ...string) {
	if s.opts.Observer == nil {
		return
	}
	for _, id := range ids {
		s.opts.Observer.Observe(ctx, Event{Kind: kind, ID: id, User: user})
	}
}

// report passes on an error that no caller will see, unless the caller has merely hung up.
func (s *Store[T]) report(ctx context.Context, operation, user, id string, err error) {
	if errors.Is(err, context.DeadlineExceeded) { // which may be a deadline of this package
		err = errors.New("no reply from Redis in time")
	}
	switch err = wrap(operation, "", err); {
	case err == nil || errors.Is(err, context.Canceled):
	case s.opts.Observer != nil:
		s.opts.Observer.Observe(ctx, Event{Kind: Failed, ID: id, User: user, Err: err})
	default:
		s.log.Log(ctx, slog.LevelWarn, "session: upkeep failed", "id", id, "err", err)
	}
}
