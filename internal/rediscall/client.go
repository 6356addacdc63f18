// Package rediscall sends commands to Redis. It ends every call in time, retries a command only if
// that does no harm, and tells whether a failed command may have been executed.
package rediscall

import (
	"context"
	"errors"
	"reflect"
	"sync"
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

	timeout        time.Duration
	obeysDeadlines bool // whether go-redis ends a call at its deadline; it ignores cancellation
	servers        topology.Servers
	abandoned      topology.PerServer[atomic.Int32] // number of abandoned calls that are still running
	pipelines      *sync.Pool                       // pool of empty redis.Pipeliners; nil if Redis.Pipelined must be called
}

// NewClient returns a Client whose calls take no longer than timeout.
func NewClient(c topology.Client, timeout time.Duration) (*Client, error) {
	if v := reflect.ValueOf(c); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil, errors.New("the client is nil")
	}
	client := &Client{Redis: c, timeout: timeout, obeysDeadlines: topology.ObeysDeadlines(c), servers: topology.NewServers(c)}
	if newPipeline := topology.PipelineMaker(c); newPipeline != nil {
		client.pipelines = &sync.Pool{New: func() any { return newPipeline() }}
	}
	return client, nil
}

// Server returns a name for the server that has a key. Callers keep their budgets per name, so that a
// server that hangs affects only its own keys.
func (c *Client) Server(key string) string { return c.servers.Name(key) }

// Retry runs attempt, and retries it after a transient error. The attempt sends commands for
// the given key by Process or Pipelined. It must be harmless to execute them twice.
func Retry[T any](ctx context.Context, c *Client, key string, attempt func(context.Context) (T, error)) (T, error) {
	return call(ctx, c, key, idempotent, attempt)
}

// RetryIfNotExecuted is like Retry, but runs attempt again only if Redis has certainly not executed it. If
// that is uncertain, MayHaveExecuted reports true for the error.
func RetryIfNotExecuted[T any](
	ctx context.Context, c *Client, key string, attempt func(context.Context) (T, error),
) (T, error) {
	return call(ctx, c, key, atMostOnce, attempt)
}

// Do is Retry for a single command, which newCmd builds from args. It returns the command's value.
func Do[V any, C interface {
	redis.Cmder
	Val() V
}](ctx context.Context, c *Client, key string, newCmd func(context.Context, ...any) C, args ...any) (V, error) {
	return Retry(ctx, c, key, func(ctx context.Context) (V, error) {
		cmd := newCmd(ctx, args...)
		err := c.Process(ctx, cmd)
		return cmd.Val(), err
	})
}

// call runs and retries attempt within the client's timeout.
func call[T any](
	ctx context.Context, c *Client, key string, policy retryPolicy, attempt func(context.Context) (T, error),
) (T, error) {
	limited, deadline := c.limit(ctx)
	defer deadline.end()
	var value T
	var err error
	if c.obeysDeadlines {
		value, err = retry(limited, c, key, policy, attempt)
	} else {
		value, err = abandonable(limited, c.abandoned.At(c.Server(key)), func() (T, error) {
			return retry(limited, c, key, policy, attempt)
		})
		c.suspectFailover(err) // an abandoned command has not reported its failure yet
	}
	if err != nil {
		return value, c.explain(ctx, err)
	}
	c.servers.Replied()
	return value, nil
}

// suspectFailover makes a cluster client reload its slot map if err suggests that a primary is gone.
// go-redis does so only between its own retries, which noRetry turns off.
func (c *Client) suspectFailover(err error) {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, redis.ErrClosed) {
		return
	}
	if !IsServerError(err) || redis.IsClusterDownError(err) {
		topology.Reload(c.Redis)
	}
}
