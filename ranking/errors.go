package ranking

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ranking/internal/check"
)

var (
	// ErrNotFound is returned if the member is not on the board.
	ErrNotFound = errors.New("ranking: member not found")

	// ErrInvalidScore is returned if a score or a sum is not a finite number. Nothing was written.
	ErrInvalidScore = errors.New("ranking: invalid score")

	// ErrWindowClosed is returned if no window accepts scores for the given time anymore.
	ErrWindowClosed = errors.New("ranking: window closed")

	// ErrNoReply is returned by Increment, IncrementMany, Merge and Replace if Redis did not reply: the
	// scores may or may not have been written. Unlike Increment, IncrementOnce is safe to retry.
	ErrNoReply = errors.New("ranking: no reply")

	// ErrMismatch is returned if a board was written with other options, so that the call would misread
	// or corrupt it. The error names the difference. Nothing was written.
	ErrMismatch = errors.New("ranking: options do not match the board")
)

// wrap adds the name of the method and the key of the board to an error.
func (s *store) wrap(method string, err error) error {
	return check.Wrap("ranking", method, s.key, s.explain(err))
}

// splitErrorReply splits an error reply from Redis into its code and the rest.
func splitErrorReply(err error) (code, detail string) {
	if err == nil { // avoids allocating reply, which escapes
		return "", ""
	}
	var reply redis.Error
	if errors.As(err, &reply) {
		code, detail, _ = strings.Cut(strings.TrimPrefix(reply.Error(), "ERR "), " ")
	}
	return code, detail
}

// explain turns the error reply of a script into an error of this package.
func (s *store) explain(err error) error {
	switch code, detail := splitErrorReply(err); code {
	case "SCORE":
		return fmt.Errorf("%w: the sum is out of range", ErrInvalidScore)
	case "CLOSED":
		return ErrWindowClosed
	case "MISMATCH":
		return fmt.Errorf("%w: %s", ErrMismatch, s.describeMismatch(detail))
	case "NOSCORES":
		return fmt.Errorf("%w: Options.Ties is Dense, but another program keeps writing the board without it", ErrMismatch)
	case "REPLACED":
		return errReplaced
	case "EXPIRED":
		return fmt.Errorf("the window %s is no longer kept: see Window.Keep", detail)
	case "VANISHED":
		return errors.New("the staged entries have expired, or were lost by eviction or a failover")
	case "NOPERSIST":
		return errors.New("loading a board without a TTL in chunks needs the command PERSIST: add +persist to the ACL")
	}
	return err
}

// describeMismatch explains a MISMATCH reply. Only EarliestFirst stores members in a way that others cannot read.
func (s *store) describeMismatch(detail string) string {
	stored, other := "HighestFirst", "LowestFirst"
	if detail == "asc" {
		stored, other = other, stored
	}
	switch {
	case detail == "source":
		return "a source was written with Ties EarliestFirst, which cannot be merged"
	case s.options.Ties == EarliestFirst:
		return fmt.Sprintf("Options.Order is %s, but the board was written with %s and Ties EarliestFirst", other, stored)
	}
	ties := [...]string{ByName: "ByName", Competition: "Competition", Dense: "Dense"}[s.options.Ties]
	return fmt.Sprintf("Options.Ties is %s, but the board was written with EarliestFirst and Order %s", ties, stored)
}

func badReply(reply []string) error { return fmt.Errorf("the script returned %d values", len(reply)) }

var (
	// Deprecated: Use [ErrInvalidScore].
	ErrScore = ErrInvalidScore

	// Deprecated: Use [ErrNoReply].
	ErrUnknown = ErrNoReply

	// Deprecated: Use [ErrMismatch].
	ErrUnsupported = ErrMismatch

	// Deprecated: No call returns it, because reads can go to any depth.
	ErrTooDeep = errors.New("ranking: too deep")
)
