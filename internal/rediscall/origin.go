package rediscall

import "github.com/redis/go-redis/v9"

// Unwrap is for hooks. It reports whether a Client has sent cmd, alone or as the first command of a
// pipeline, and returns the command as its caller built it.
func Unwrap(cmd redis.Cmder) (_ redis.Cmder, ours bool) {
	if wrapped, ok := cmd.(noRetry); ok {
		return wrapped.Cmder, true
	}
	return cmd, false
}
