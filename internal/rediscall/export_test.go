package rediscall

import (
	"context"
	"time"
)

var ErrTimeLimit = errTimeLimit

// WithLazyTimeout is context.WithTimeoutCause as a Client does it.
func WithLazyTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, own := (&Client{timeout: timeout}).limit(parent)
	return ctx, own.end
}
