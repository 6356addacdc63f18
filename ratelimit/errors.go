package ratelimit

import (
	"errors"
	"fmt"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// ErrLimited is returned by Wait and WaitN if the event would not be allowed before ctx
// is done. RetryAfter of the Result tells when it would be.
var ErrLimited = errors.New("ratelimit: limited")

// wrap adds the operation and the key to an error.
func wrap(operation, key string, err error) error {
	switch {
	case err == nil:
		return nil
	case err == ErrLimited:
		return fmt.Errorf("%w: %s %.64q", err, operation, key)
	case rediscall.IsUnknown(err):
		return fmt.Errorf("ratelimit: %s %.64q: outcome unknown: %w", operation, key, err)
	}
	return fmt.Errorf("ratelimit: %s %.64q: %w", operation, key, err)
}
