package rediscall

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	cleanupTime  = 5 * time.Second
	cleanupTries = 3
	cleanupPause = 100 * time.Millisecond
)

// Cleanup calls undo after an operation that may have been executed although its caller was told
// otherwise. It continues after ctx is done: at most three times and for at most five seconds.
func Cleanup(ctx context.Context, undo func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
	defer cancel()
	for n := 1; ; n++ {
		err := undo(ctx)
		if err == nil || errors.Is(err, redis.ErrClosed) || n == cleanupTries || !Sleep(ctx, cleanupPause) {
			return err
		}
	}
}
