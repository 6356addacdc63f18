package ratelimit

import (
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrLimited is returned by Wait and WaitN if the event would not be allowed before the
	// deadline of ctx or within Options.MaxWait. RetryAfter of the Result tells when it would be.
	ErrLimited = errors.New("ratelimit: limited")

	// ErrUnavailable means that Redis could not be reached, refused the command, or did not answer
	// a read such as Peek. Nothing was counted, so the call is safe to retry.
	ErrUnavailable = errors.New("ratelimit: Redis is unavailable")

	// ErrNoReply means that a write was sent but its reply was lost. The event may have been
	// counted, so a retry may count it twice.
	ErrNoReply = errors.New("ratelimit: outcome unknown")
)

// errUse is a mistake of the caller, which no failure policy turns into a decision.
var errUse = errors.New("wrong use")

// errWrongType is a mistake in the configuration: another program uses the key.
var errWrongType = fmt.Errorf("%w: the key is not that of this limiter", errUse)

// A callError is a failed call to Redis.
type callError struct {
	class error // ErrUnavailable, ErrNoReply or errWrongType
	cause error
	call  call
}

// Error hides the key, which Redis quotes in some replies, such as NOPERM.
func (e *callError) Error() string {
	text := e.cause.Error()
	if before, _, quoted := strings.Cut(text, "'"+e.call.store.prefix); quoted {
		text = before + "'" + e.call.store.prefix + "...' key"
	}
	if _, down := e.cause.(*downError); down {
		return text
	}
	return withoutPackage(e.class.Error()) + ": " + text
}

func (e *callError) Unwrap() []error { return []error{e.class, e.cause} }

// An opError names the operation and the limiter, but never the key, which may be a secret.
type opError struct {
	operation, limiter string
	err                error
}

func (e *opError) Error() string {
	return fmt.Sprintf("ratelimit: %s %.64q: %s", e.operation, e.limiter, withoutPackage(e.err.Error()))
}

func (e *opError) Unwrap() error { return e.err }

func withoutPackage(text string) string { return strings.TrimPrefix(text, "ratelimit: ") }

// wrap adds the operation and the limiter's name to an error.
func (l *Limiter) wrap(operation string, err error) error {
	switch {
	case err == nil:
		return nil
	case l == nil:
		return &opError{operation, "", err}
	}
	return &opError{operation, l.name, err}
}
