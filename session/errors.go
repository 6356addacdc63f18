package session

import (
	"errors"
	"strconv"
	"strings"
)

var (
	// ErrNotFound is returned if a session has ended or never existed, or if its token
	// is invalid. A session also counts as not found if its data no longer fits the
	// struct, for example after a deployment. The next login or logout deletes it.
	ErrNotFound = errors.New("session: not found")

	// ErrConflict is returned if concurrent writes kept a Save, Update or Rotate from
	// succeeding. Nothing was written.
	ErrConflict = errors.New("session: conflict")

	// ErrTooLarge is returned if the data exceeds Options.MaxBytes. Nothing was
	// written.
	ErrTooLarge = errors.New("session: too large")

	// ErrNoReply is returned by Save, Update and Rotate if Redis did not reply. The
	// change may or may not have been made.
	ErrNoReply = errors.New("session: no reply")
)

var errNoFunction = errors.New("fn is nil")

// wrap adds the operation to err, and the key or user that it was for, if there is one.
func wrap(operation, subject string, err error) error {
	switch {
	case err == nil:
		return nil
	case subject == "":
		return &prefixedError{errorPrefix + operation, err}
	}
	return &prefixedError{errorPrefix + operation + " " + strconv.Quote(subject), err}
}

const errorPrefix = "session: "

// A prefixedError puts a text before its cause, without naming the package twice.
type prefixedError struct {
	prefix string
	cause  error
}

func (e *prefixedError) Error() string {
	return e.prefix + ": " + strings.TrimPrefix(e.cause.Error(), errorPrefix)
}

func (e *prefixedError) Unwrap() error { return e.cause }
