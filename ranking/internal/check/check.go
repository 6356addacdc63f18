// Package check has the argument checks and the form of errors that ranking and ranking/sharded share.
package check

import (
	"errors"
	"fmt"
	"strings"
)

// MaxLength is the maximum length in bytes that a write accepts for a name, a member or an operation.
const MaxLength = 64 << 10

// ErrEmptyMember rejects an empty member in a read or a removal. These do not check the length, because
// stored members may be longer than MaxLength.
var ErrEmptyMember = errors.New("the member is empty")

// Text checks a name, a member or an operation that is about to be written.
func Text(what, text string) error {
	switch {
	case text == "":
		return fmt.Errorf("the %s is empty", what)
	case len(text) > MaxLength:
		return fmt.Errorf("the %s has %d bytes, must have at most %d (64 KiB)", what, len(text), MaxLength)
	}
	return nil
}

// A callError is the error of one call on a board.
type callError struct {
	pkg, method, key string
	cause            error
}

func (e *callError) Unwrap() error { return e.cause }

func (e *callError) Error() string {
	return fmt.Sprintf("%s: %s %.200q: %s", e.pkg, e.method, e.key, strings.TrimPrefix(e.cause.Error(), "ranking: "))
}

// Wrap adds the package, the method and the key to an error, or returns nil. They replace those of
// an inner call, so that the text names the package once.
func Wrap(pkg, method, key string, err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := err.(*callError); ok {
		err = inner.cause
	}
	return &callError{pkg, method, key, err}
}
