package redistest

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// Around is a redis.Hook that is called instead of each command or pipeline, except handshakes. It
// sends the commands by calling send. It also sees NOSCRIPT, so a fault that concerns scripts is a Fault.
type Around func(cmds []redis.Cmder, send func() error) error

// WrapErrors is a hook that wraps every error, redis.Nil included.
var WrapErrors Around = func(cmds []redis.Cmder, send func() error) error {
	err := send()
	for _, cmd := range cmds {
		if cmd.Err() != nil {
			cmd.SetErr(fmt.Errorf("hook: %w", cmd.Err()))
		}
	}
	if err != nil {
		return fmt.Errorf("hook: %w", err)
	}
	return nil
}

// DialHook implements redis.Hook.
func (Around) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (a Around) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		return a.call([]redis.Cmder{cmd}, func() error { return next(ctx, cmd) })
	}
}

// ProcessPipelineHook implements redis.Hook.
func (a Around) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		return a.call(cmds, func() error { return next(ctx, cmds) })
	}
}

func (a Around) call(cmds []redis.Cmder, send func() error) error {
	if isIgnored(cmds[0]) {
		return send()
	}
	return a(cmds, send)
}

// AroundCommand is like Around, but only for commands outside a pipeline.
type AroundCommand func(cmd redis.Cmder, send func() error) error

// DialHook implements redis.Hook.
func (AroundCommand) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (a AroundCommand) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return Around(func(cmds []redis.Cmder, send func() error) error { return a(cmds[0], send) }).ProcessHook(next)
}

// ProcessPipelineHook implements redis.Hook.
func (AroundCommand) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
