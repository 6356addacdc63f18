package batch

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// A chain holds the functions by which a client sends commands, behind all its hooks.
type chain struct {
	process  redis.ProcessHook
	pipeline redis.ProcessPipelineHook
}

// A handler takes over the commands and pipelines of this module.
type handler interface {
	process(ctx context.Context, next *chain, cmd redis.Cmder) error
	pipeline(ctx context.Context, next *chain, cmds []redis.Cmder) error
}

// A hook keeps a handler innermost among the hooks of a client.
//
// It calls the handler only in the first chains that go-redis builds with it. Those are built by
// AddHook, for commands and then for plain pipelines, with this hook innermost. A later chain is for
// transactions, for one connection, for one call or for a copy of the client, or the application has
// added a hook inside this one. Only in the last two cases do this module's commands keep arriving
// there. The hook then retires and adds a successor, which is innermost again.
type hook struct {
	client     topology.Hookable
	handler    handler
	reinstalls int // number of earlier hooks with this handler

	next                    chain
	hasProcess, hasPipeline atomic.Bool // whether the first chain of that kind has been built
	retired                 atomic.Bool // whether a successor has taken over
}

// maxReinstalls bounds the hooks of a client that is copied again and again: go-redis cannot remove one.
const maxReinstalls = 64

func install(client topology.Hookable, h handler) { client.AddHook(&hook{client: client, handler: h}) }

func (h *hook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h *hook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	if h.retired.Load() {
		return next
	}
	isLaterChain := h.hasProcess.Swap(true)
	if isLaterChain {
		var used atomic.Bool // A chain that serves only one call is no reason to reinstall.
		return func(ctx context.Context, cmd redis.Cmder) error {
			if isOurs(cmd) && used.Swap(true) {
				h.reinstall(ctx)
			}
			return next(ctx, cmd)
		}
	}
	h.next.process = next
	return func(ctx context.Context, cmd redis.Cmder) error {
		if !isOurs(cmd) {
			return next(ctx, cmd)
		}
		return h.handler.process(ctx, &h.next, cmd)
	}
}

func (h *hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	if h.retired.Load() {
		return next
	}
	isLaterChain := h.hasPipeline.Swap(true)
	if isLaterChain {
		var used atomic.Bool
		return func(ctx context.Context, cmds []redis.Cmder) error {
			if len(cmds) > 0 && isOurs(cmds[0]) && used.Swap(true) {
				h.reinstall(ctx)
			}
			return next(ctx, cmds)
		}
	}
	h.next.pipeline = next
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if len(cmds) == 0 || !isOurs(cmds[0]) {
			return next(ctx, cmds)
		}
		return h.handler.pipeline(ctx, &h.next, cmds)
	}
}

// reinstall retires h, and adds a successor as the innermost hook.
func (h *hook) reinstall(ctx context.Context) {
	if h.retired.Swap(true) {
		return
	}
	if h.reinstalls == maxReinstalls {
		slog.WarnContext(ctx, "redispatterns: Batch: the client keeps getting new hooks or copies; "+
			"calls through those are no longer batched")
		return
	}
	h.client.AddHook(&hook{client: h.client, handler: h.handler, reinstalls: h.reinstalls + 1})
}

func isOurs(cmd redis.Cmder) bool {
	_, ours := rediscall.Unwrap(cmd)
	return ours
}
