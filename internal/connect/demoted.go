package connect

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

const (
	roleRound   = 10 * time.Second      // how often the connections in use are asked for their server's role
	roleTimeout = 10 * time.Second      // for asking, and for closing connections to a replica
	roleSlack   = 50 * time.Millisecond // how long a caller waits for the answer, beyond two round trips
)

// leaveDemoted makes c close connections whose server has become a replica. go-redis does so only
// after a refused write, so a process that only reads would stay on a demoted primary.
func leaveDemoted(c *redis.Client, round time.Duration) {
	c.AddHook(&roleWatch{client: c, began: time.Now(), period: round})
}

// A roleWatch is a hook that now and then sends HELLO after a call. The pool hands out the connection
// that came back last, so HELLO takes the one that the call has used. One answer does not stand for
// all, because a pool can have connections from before and after a failover. So each round asks as
// often as there are concurrent calls.
type roleWatch struct {
	client *redis.Client
	began  time.Time
	period time.Duration
	calls  atomic.Int32 // under way
	round  atomic.Int64
	asked  atomic.Int32 // in this round
}

func (w *roleWatch) DialHook(next redis.DialHook) redis.DialHook { return next }

func (w *roleWatch) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		return w.around(ctx, func() error { return next(ctx, cmd) })
	}
}

func (w *roleWatch) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		return w.around(ctx, func() error { return next(ctx, cmds) })
	}
}

// asking marks the context of the watch's own commands.
type asking struct{}

func (w *roleWatch) around(ctx context.Context, call func() error) error {
	calls, start := w.calls.Add(1), time.Since(w.began)
	defer w.calls.Add(-1)
	err := call()
	if !w.isDue(start, calls) || ctx.Value(asking{}) != nil {
		return err
	}
	if _, replied := errors.AsType[redis.Error](err); err != nil && !replied {
		return err
	}
	took := time.Since(w.began) - start
	if end, ok := ctx.Deadline(); ok && time.Until(end) < took+took/2 {
		return err
	}
	// Without an idle connection, HELLO would open one, which says nothing about the others.
	if pool := w.client.PoolStats(); pool.IdleConns > 0 && w.asked.Add(1) <= min(calls, int32(pool.TotalConns)) {
		w.ask(ctx, 2*took+roleSlack)
	}
	return err
}

func (w *roleWatch) isDue(now time.Duration, calls int32) bool {
	round := int64(now / w.period)
	if last := w.round.Load(); round > last && w.round.CompareAndSwap(last, round) {
		w.asked.Store(0)
	}
	return round > 0 && w.asked.Load() < calls
}

// ask closes idle connections until one leads to a primary. The caller waits a little, or its next
// call would take the connection first. Its deadline does not apply: a timeout closes a connection.
func (w *roleWatch) ask(ctx context.Context, patience time.Duration) {
	own, done := context.WithTimeout(context.WithValue(context.WithoutCancel(ctx), asking{}, true), roleTimeout)
	go func() {
		defer done()
		for range w.client.PoolStats().IdleConns {
			if !w.closeIfDemoted(own) {
				return
			}
		}
	}()
	select {
	case <-own.Done():
	case <-ctx.Done():
	case <-time.After(patience):
	}
}

// closeIfDemoted asks one connection. Every ACL allows HELLO and QUIT. A server that does not tell its
// role counts as a primary.
func (w *roleWatch) closeIfDemoted(ctx context.Context) bool {
	conn := w.client.Conn()
	defer conn.Close()
	if replica, _ := topology.IsReplica(ctx, conn); !replica {
		return false
	}
	_ = conn.Do(ctx, "quit")
	_ = conn.Do(ctx, "hello") // fails, so the connection does not return to the pool
	return true
}
