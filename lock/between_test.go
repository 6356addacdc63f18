package lock_test

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// An interceptor is called instead of a command, and sends it by calling send.
type interceptor func(ctx context.Context, cmd redis.Cmder, send func() error) error

// between returns a client that passes each command outside a pipeline to f. The test fails if there is none.
func between(t *testing.T, c redispatterns.Client, f interceptor) redispatterns.Client {
	return betweenIf(t, c, func(context.Context, redis.Cmder) bool { return true }, f)
}

// betweenIf is like between, but only for the commands that match. An EVALSHA that Redis will refuse
// never matches, so that a fault meets the EVAL that follows, which is executed.
func betweenIf(
	t *testing.T, c redispatterns.Client, matches func(context.Context, redis.Cmder) bool, f interceptor,
) redispatterns.Client {
	return &intercepted{c, matches, f, redistest.MustFire(t)}
}

// while matches the commands that are sent while on is set.
func while(on *atomic.Bool) func(context.Context, redis.Cmder) bool {
	return func(context.Context, redis.Cmder) bool { return on.Load() }
}

type intercepted struct {
	redispatterns.Client
	matches func(context.Context, redis.Cmder) bool
	f       interceptor
	fire    func()
}

func (c *intercepted) Process(ctx context.Context, cmd redis.Cmder) error {
	if err := redistest.NoScript(ctx, cmd, c.Client.Process); err != nil {
		return err
	}
	if !c.matches(ctx, cmd) {
		return c.Client.Process(ctx, cmd)
	}
	c.fire()
	return c.f(ctx, cmd, func() error { return c.Client.Process(ctx, cmd) })
}

// delayReply executes a command at once, and returns its reply after d.
func delayReply(d time.Duration) interceptor {
	return func(_ context.Context, _ redis.Cmder, send func() error) error {
		defer time.Sleep(d)
		return send()
	}
}

// loseReply executes a command at once, and times out after d.
func loseReply(d time.Duration) interceptor {
	return func(ctx context.Context, cmd redis.Cmder, send func() error) error {
		_ = send()
		return loseRequest(d)(ctx, cmd, send)
	}
}

// loseRequest times out after d, without executing the command.
func loseRequest(d time.Duration) interceptor {
	return func(_ context.Context, cmd redis.Cmder, _ func() error) error {
		time.Sleep(d)
		cmd.SetErr(os.ErrDeadlineExceeded)
		return cmd.Err()
	}
}
