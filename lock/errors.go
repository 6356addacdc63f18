package lock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

var (
	// ErrNotAcquired is returned if another holder has the lock. It never means that
	// Redis is unavailable.
	ErrNotAcquired = errors.New("lock: not acquired")

	// ErrLost is returned if a lease has expired, or if ForceUnlock, Adopt or
	// Mutex.Release has ended it. Adopt and Mutex.Release also return it for a wrong token.
	ErrLost = errors.New("lock: lost")

	// ErrDeadlock is returned by a call that would wait for its own caller: its ctx
	// derives from a lease of the same lock and the same Locker.
	ErrDeadlock = errors.New("lock: deadlock")

	// ErrClosed is returned after Locker.Close.
	ErrClosed = errors.New("lock: closed")
)

// An opError is an error with the operation and the name of the lock.
type opError struct {
	op, name string
	err      error
}

func (e *opError) Error() string {
	cause := strings.ReplaceAll(strings.TrimPrefix(e.err.Error(), "lock: "), ": lock: ", ": ")
	return fmt.Sprintf("lock: %s %q: %s", e.op, truncate(e.name, maxQuotedName), truncate(cause, maxQuotedCause))
}

func (e *opError) Unwrap() error { return e.err }

// contextError returns why ctx is done.
func contextError(ctx context.Context) error {
	switch cause := context.Cause(ctx).(type) {
	case waitedError:
		return cause // Within made ctx, so the error must not match DeadlineExceeded
	default:
		if err := ctx.Err(); cause != err {
			return fmt.Errorf("%w: %w", err, cause)
		}
		return cause
	}
}

// gaveUp returns the error of a call whose context ended after another holder had made it wait.
func gaveUp(ctx context.Context) error {
	return fmt.Errorf("%w: %w", ErrNotAcquired, contextError(ctx))
}

// A waitedError says that the wait allowed by Within is over.
type waitedError time.Duration

func (e waitedError) Error() string { return fmt.Sprintf("waited for %v", time.Duration(e)) }

// Limits on the bytes that an error quotes.
const (
	maxQuotedName  = 128
	maxQuotedCause = 2048 // an error of Redis can contain the key
)

// truncate cuts a text that has more than limit bytes, and marks the cut.
func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "?") + "..."
}

// These errors are declared here, and not in deprecated.go, because go doc lists variables by file.

var (
	// ErrInvalidName matches the error for a name that no lock can have.
	//
	// Deprecated: Check names against the rules of Locker.Mutex.
	ErrInvalidName = errors.New("lock: invalid name")

	// ErrNotReplicated matches the error of an acquisition that too few replicas confirmed.
	//
	// Deprecated: Treat it like any other failure of Redis.
	ErrNotReplicated = errors.New("lock: not replicated")

	// ErrNoQuorum matches the error of Majority if too many servers failed.
	//
	// Deprecated: Treat it like any other failure of Redis.
	ErrNoQuorum = errors.New("lock: no quorum")

	// ErrUnknown matches the error of a ForceUnlock that got no reply.
	//
	// Deprecated: Call Mutex.Status after any error of ForceUnlock.
	ErrUnknown = errors.New("lock: outcome unknown")

	// ErrUnsupported matches the error of New if Options.Replicas does not work with the client.
	//
	// Deprecated: Treat it like any other error of New.
	ErrUnsupported = errors.New("lock: not supported by this locker")
)
