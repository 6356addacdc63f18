package rediscall

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// Process sends a command, and returns its error. It is for use in Retry and RetryIfNotExecuted.
// A nil reply is redis.Nil itself, even if a hook has wrapped it, and no other error matches redis.Nil.
func (c *Client) Process(ctx context.Context, cmd redis.Cmder) error {
	err := c.Redis.Process(ctx, noRetry{cmd})
	if err == nil {
		err = cmd.Err() // an asynchronous client returns from Process before the reply has arrived
	}
	if err != nil {
		err = c.translate(err)
		cmd.SetErr(err)
		c.suspectFailover(err)
	}
	return err
}

// Pipelined is like Process for several commands in one round trip. Afterwards each command has its
// reply or an error. Pipelined returns the first error, but prefers a network error to an error reply.
func (c *Client) Pipelined(ctx context.Context, cmds ...redis.Cmder) error {
	if len(cmds) == 0 {
		return nil
	}
	for _, cmd := range cmds {
		cmd.SetErr(nil) // go-redis does not overwrite the error of an earlier attempt
	}
	err := c.exec(ctx, cmds)
	if err != nil && !stemsFrom(err, cmds) {
		for _, cmd := range cmds { // a hook or a wrapper has failed the whole pipeline
			cmd.SetErr(err)
		}
	}
	var first error
	for _, cmd := range cmds {
		if cmd.Err() == nil {
			continue
		}
		err := c.translate(cmd.Err())
		if first == nil || (IsServerError(first) && !IsServerError(err)) {
			first = err
		}
		if errors.Is(err, context.DeadlineExceeded) && !callerEnded(ctx) {
			err = c.timedOut(err)
		}
		cmd.SetErr(err)
	}
	c.suspectFailover(first)
	return first
}

// exec sends cmds in one pipeline. It reuses a Pipeliner where it can, because a new one costs
// several allocations.
func (c *Client) exec(ctx context.Context, cmds []redis.Cmder) error {
	if c.pipelines == nil {
		_, err := c.Redis.Pipelined(ctx, func(p redis.Pipeliner) error { return enqueue(ctx, p, cmds) })
		return err
	}
	p := c.pipelines.Get().(redis.Pipeliner)
	if err := enqueue(ctx, p, cmds); err != nil {
		return err
	}
	_, err := p.Exec(ctx) // Exec leaves p empty.
	c.pipelines.Put(p)
	return err
}

// enqueue adds cmds to p. One command that forbids retries does so for the whole pipeline.
func enqueue(ctx context.Context, p redis.Pipeliner, cmds []redis.Cmder) error {
	first := cmds[0]
	defer func() { cmds[0] = first }()
	cmds[0] = noRetry{first}
	return p.BatchProcess(ctx, cmds...) // It copies cmds, in one allocation.
}

// stemsFrom reports whether err is the error of one of cmds. Hooks may have wrapped either.
func stemsFrom(err error, cmds []redis.Cmder) bool {
	for _, cmd := range cmds {
		for cause := cmd.Err(); cause != nil; cause = errors.Unwrap(cause) {
			if errors.Is(err, cause) {
				return true
			}
		}
	}
	return false
}

// noRetry is a command that go-redis does not retry. This package retries commands itself, because
// only then does it know whether an earlier attempt was sent.
type noRetry struct{ redis.Cmder }

func (noRetry) NoRetry() bool { return true }

// Unwrap is for hooks. It reports whether a Client has sent cmd, alone or as the first command of a
// pipeline, and returns the command as its caller built it.
func Unwrap(cmd redis.Cmder) (_ redis.Cmder, ours bool) {
	if wrapped, ok := cmd.(noRetry); ok {
		return wrapped.Cmder, true
	}
	return cmd, false
}
