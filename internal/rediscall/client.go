// Package rediscall sends commands to Redis. It ends every call in time, retries a command only if
// that does no harm, and tells whether a failed command may have been executed.
package rediscall

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// A Client sends commands to Redis and ends every call in time, on every kind of go-redis client.
//
// A go-redis client with ContextTimeoutEnabled does so by itself. With any other, each call runs in a
// goroutine of its own, which is slower, and is abandoned if it takes too long.
type Client struct {
	// Redis is the client itself, for calls that need no limit, such as Subscribe.
	Redis topology.Client

	timeout    time.Duration
	endsCalls  bool // at the deadline of their context, but not when it is canceled
	servers    topology.Servers
	unfinished topology.PerServer[atomic.Int32] // number of abandoned calls that still run
}

// maxUnfinished is how many calls to one server may be abandoned and still run. Until one of them ends,
// further calls fail at once.
const maxUnfinished = 100

// NewClient returns a Client whose calls take no longer than timeout.
func NewClient(c topology.Client, timeout time.Duration) (*Client, error) {
	if v := reflect.ValueOf(c); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil, errors.New("the client is nil")
	}
	return &Client{Redis: c, timeout: timeout, endsCalls: topology.ObeysDeadlines(c), servers: topology.NewServers(c)}, nil
}

// Server returns a name for the server that has a key. A server that hangs should only affect its own keys.
func (c *Client) Server(key string) string { return c.servers.Name(key) }

// Repeat runs attempt, and again if it fails for a reason that may pass. The attempt sends commands for
// the given key by Process or Pipelined. It must be harmless to execute them twice.
func Repeat[T any](ctx context.Context, c *Client, key string, attempt func(context.Context) (T, error)) (T, error) {
	return call(ctx, c, key, true, attempt)
}

// RepeatUnexecuted is like Repeat, but runs attempt again only if Redis has surely not executed it. If
// that is uncertain, IsUnknown reports true for the error.
func RepeatUnexecuted[T any](
	ctx context.Context, c *Client, key string, attempt func(context.Context) (T, error),
) (T, error) {
	return call(ctx, c, key, false, attempt)
}

// Process sends a command. It is for use in Repeat and RepeatUnexecuted.
func (c *Client) Process(ctx context.Context, cmd redis.Cmder) error { return c.send(ctx, cmd) }

// Pipelined sends several commands in one round trip, and returns the first error among them. It is for
// use in Repeat and RepeatUnexecuted.
func (c *Client) Pipelined(ctx context.Context, cmds ...redis.Cmder) error {
	for _, cmd := range cmds {
		cmd.SetErr(errNoReply)
	}
	_, err := c.Redis.Pipelined(ctx, func(p redis.Pipeliner) error {
		if len(cmds) == 0 {
			return nil
		}
		first := cmds[0]
		defer func() { cmds[0] = first }()
		cmds[0] = noRetry{first}
		return p.BatchProcess(ctx, cmds...) // which copies cmds, in one allocation
	})
	for _, cmd := range cmds {
		if cmd.Err() == errNoReply && err != nil && err != redis.Nil {
			cmd.SetErr(err)
		}
	}
	return err
}

// errNoReply is the error of a command until Redis replies.
var errNoReply = errors.New("no reply from Redis")

// noRetry is a command that go-redis does not repeat. This package repeats commands itself, because
// only then it knows what happened before.
type noRetry struct{ redis.Cmder }

func (noRetry) NoRetry() bool { return true }

// send sends a command. It returns the error of the command, because some clients return from Process
// before the reply has arrived.
func (c *Client) send(ctx context.Context, cmd redis.Cmder) error {
	_ = c.Redis.Process(ctx, noRetry{cmd})
	return cmd.Err()
}

// call runs attempt for as long as the client allows.
func call[T any](
	ctx context.Context, c *Client, key string, repeatable bool, attempt func(context.Context) (T, error),
) (T, error) {
	limited, cancel := c.limit(ctx)
	defer cancel()
	var value T
	var err error
	if c.endsCalls {
		value, err = repeat(limited, repeatable, attempt)
	} else {
		value, err = abandonable(limited, c.unfinished.At(c.Server(key)), func() (T, error) {
			return repeat(limited, repeatable, attempt)
		})
	}
	if err == nil {
		c.servers.Replied()
	}
	return value, c.explain(ctx, err)
}

// limit returns ctx with a deadline that is no later than the client's timeout. Only a context that can
// end, but not in time, needs one of its own.
func (c *Client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	now := time.Now()
	if end, ok := ctx.Deadline(); ok && end.Sub(now) <= c.timeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout)
}

// waitsForConnection is how long an abandoned call has to end by itself, as go-redis does if it still waits
// for a connection. Then it is known that nothing was sent.
const waitsForConnection = 10 * time.Millisecond

// abandonable runs fn in a goroutine and leaves it there if ctx is done before fn returns.
func abandonable[T any](ctx context.Context, unfinished *atomic.Int32, fn func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, unsentError{err}
	}
	if unfinished.Load() >= maxUnfinished {
		return none, errBusy
	}
	var ended atomic.Bool // fn has returned, or the caller has left
	results := make(chan result, 1)
	go func() {
		value, err := fn()
		results <- result{value, err}
		if ended.Swap(true) {
			unfinished.Add(-1)
		}
	}()
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-results:
		return r.value, r.err
	case <-time.After(waitsForConnection):
	}
	unfinished.Add(1)
	if ended.Swap(true) {
		unfinished.Add(-1)
	}
	return none, unknownError{ctx.Err()}
}

// errBusy is returned instead of abandoning yet another call.
var errBusy = unsentError{errors.New("too many calls are waiting for Redis, which does not reply")}

// explain returns err with the reason why the call ended early, if it did. If only the time limit of c is over, the
// error does not match context.DeadlineExceeded: callers would take that for the end of their own context.
func (c *Client) explain(ctx context.Context, err error) error {
	if err == nil || IsReply(err) {
		return err
	}
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // its timer is late
	}
	if ended := ctx.Err(); ended != nil {
		if errors.Is(err, ended) {
			return err
		}
		return fmt.Errorf("%w: %w", ended, err)
	}
	var notSent unsentError
	var unknown unknownError
	switch {
	case errors.As(err, &notSent) && isContextError(notSent.error):
		return unsentError{fmt.Errorf("no connection to Redis within %v", c.timeout)}
	case errors.As(err, &unknown) && errors.Is(unknown.error, context.DeadlineExceeded):
		return unknownError{fmt.Errorf("no reply from Redis within %v", c.timeout)}
	case errors.Is(err, context.DeadlineExceeded) && !IsUnsent(err):
		return fmt.Errorf("no reply from Redis within %v", c.timeout)
	case errors.Is(err, os.ErrDeadlineExceeded) && !IsUnsent(err):
		return fmt.Errorf("no reply from Redis: %w", err)
	}
	return err
}
