package ratelimit

import (
	"context"
	"errors"
	"log/slog"

	"github.com/redispatterns/redispatterns/internal/logging"
)

// A failureLog reports the failures of a limiter that no caller sees.
type failureLog struct {
	limiter         string
	outages, writes logging.Throttle
}

// tookOver logs that the failure policy has decided instead of Redis.
func (f *failureLog) tookOver(ctx context.Context, policy FailurePolicy, cause error) {
	logged := f.outages.Log(ctx, slog.LevelWarn, "ratelimit: Redis failed, the failure policy decides",
		"limiter", f.limiter, "policy", policyNames[policy], "err", cause)
	if failed, ok := errors.AsType[*callError](cause); ok && logged {
		failed.call.server.logged.Store(failed)
	}
}

// succeeded logs that a server is back if its failure was logged, so the throttle covers both. A read
// proves nothing after a failed write: a full or read-only server still answers it.
func (f *failureLog) succeeded(ctx context.Context, c call) {
	failed := c.server.logged.Load()
	if failed == nil || (c.effect == reads && failed.call.effect != reads) {
		return
	}
	if c.server.logged.CompareAndSwap(failed, nil) {
		slog.InfoContext(ctx, "ratelimit: Redis is back", "limiter", f.limiter)
	}
}

// lost logs the error, if any, of a write that the limiter made on its own account.
func (f *failureLog) lost(ctx context.Context, err error) {
	if err != nil {
		f.writes.Log(ctx, slog.LevelWarn, "ratelimit: a refund or block failed", "limiter", f.limiter, "err", err)
	}
}

var policyNames = [...]string{FailOpen: "FailOpen", FailClosed: "FailClosed", FailLocal: "FailLocal"}
