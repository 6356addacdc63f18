// Package script assembles Lua scripts from their files and runs them with typed replies. It sends a
// script's source only if Redis lacks it, and leaves retries and timeouts to rediscall, the only
// package of this module that it imports.
package script

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A Script is Lua source code that Redis caches. It is safe for concurrent use.
type Script struct {
	source, sha any              // strings, converted to any once to save allocations
	idempotent  bool             // whether a lost reply is retried
	refused     func(error) bool // argument of NoWait, or nil
}

// New returns a script whose source consists of the given parts: a prelude with shared functions, for
// example, and the script's own file. Running it twice must have the same effect as running it once,
// because it is retried if no reply comes. Use NoRetry for other scripts.
func New(parts ...string) *Script {
	source := strings.Join(parts, "\n")
	sum := sha1.Sum([]byte(source))
	return &Script{source: source, sha: hex.EncodeToString(sum[:]), idempotent: true}
}

// NoRetry returns a copy of s that is not retried if it may have been executed. In that case
// rediscall.MayHaveExecuted reports true for the error.
func (s *Script) NoRetry() *Script {
	once := *s
	once.idempotent = false
	return &once
}

// NoWait returns a copy of s that does not wait for a moving slot. Redis Cluster refuses a call with
// several keys until all of them have moved, and for the whole move if one of them does not exist. If
// refused reports true for the error of such a call, that error is returned at once, so that the caller
// can try fewer keys. A call with one key waits as usual.
func (s *Script) NoWait(refused func(error) bool) *Script {
	noWait := *s
	noWait.refused = refused
	return &noWait
}

// Keys are the keys of a script. They are strings of type any, so that a caller can convert them once.
type Keys []any

// AnyLength, as the length of a reply, accepts every length.
const AnyLength = -1

// Int runs the script and returns the integer it returns.
func (s *Script) Int(ctx context.Context, c *rediscall.Client, keys Keys, args ...any) (int64, error) {
	cmd, err := run(ctx, c, s, redis.NewIntCmd, keys, args)
	if err != nil {
		return 0, err
	}
	return cmd.Val(), nil
}

// Ints runs the script and returns the n integers it returns.
func (s *Script) Ints(ctx context.Context, c *rediscall.Client, n int, keys Keys, args ...any) ([]int64, error) {
	cmd, err := run(ctx, c, s, redis.NewIntSliceCmd, keys, args)
	if err != nil {
		return nil, err
	}
	return checkLength(cmd.Val(), n)
}

// Strings runs the script and returns the n strings it returns. An integer becomes its decimal text,
// and a nil the empty string.
func (s *Script) Strings(ctx context.Context, c *rediscall.Client, n int, keys Keys, args ...any) ([]string, error) {
	cmd, err := run(ctx, c, s, redis.NewStringSliceCmd, keys, args)
	if err != nil {
		return nil, err
	}
	return checkLength(cmd.Val(), n)
}

// Value runs the script and returns its reply as redis.Cmd does. It is for replies of mixed types; the
// other methods allocate less.
func (s *Script) Value(ctx context.Context, c *rediscall.Client, keys Keys, args ...any) (any, error) {
	cmd, err := run(ctx, c, s, redis.NewCmd, keys, args)
	if err != nil {
		return nil, err
	}
	return cmd.Val(), nil
}

func checkLength[T any](reply []T, n int) ([]T, error) {
	if n != AnyLength && len(reply) != n {
		return nil, fmt.Errorf("the script returned %d values, not %d", len(reply), n)
	}
	return reply, nil
}

// Args returns the arguments of the EVALSHA command that runs the script, for use in a pipeline. If Redis
// does not know the script, the command fails with NOSCRIPT. Then run the script by one of its methods.
func (s *Script) Args(keys Keys, args ...any) []any {
	all := make([]any, 0, 3+len(keys)+len(args))
	all = append(all, "evalsha", s.sha, len(keys))
	return append(append(all, keys...), args...)
}

func run[C redis.Cmder](
	ctx context.Context, c *rediscall.Client, s *Script, newCmd func(context.Context, ...any) C, keys Keys, args []any,
) (C, error) {
	all, key := s.Args(keys, args...), ""
	if len(keys) > 0 {
		key = keys[0].(string)
	}
	noWait := s.refused != nil && len(keys) > 1
	attempt := func(ctx context.Context) (C, error) {
		cmd := newCmd(ctx, all...)
		err := c.Process(ctx, cmd)
		if err != nil && redis.HasErrorPrefix(err, "NOSCRIPT") {
			all[0], all[1] = "eval", s.source
			cmd = newCmd(ctx, all...)
			err = c.Process(ctx, cmd)
			all[0], all[1] = "evalsha", s.sha
		}
		if err != nil && noWait && s.refused(err) {
			cmd.SetErr(err) // The command carries the refusal past rediscall, which would retry.
			return cmd, nil
		}
		return cmd, err
	}
	var cmd C
	var err error
	if s.idempotent {
		cmd, err = rediscall.Retry(ctx, c, key, attempt)
	} else {
		cmd, err = rediscall.RetryIfNotExecuted(ctx, c, key, attempt)
	}
	if err != nil || !noWait {
		return cmd, err
	}
	return cmd, cmd.Err()
}

// Words runs the script and splits the string it returns at spaces. That costs both sides less than
// an array of short values.
func (s *Script) Words(ctx context.Context, c *rediscall.Client, keys Keys, args ...any) ([]string, error) {
	cmd, err := run(ctx, c, s, redis.NewStringCmd, keys, args)
	if err != nil {
		return nil, err
	}
	return strings.Fields(cmd.Val()), nil
}
