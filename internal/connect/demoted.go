package connect

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

const (
	roleRound   = 10 * time.Second      // how often the connections in use are asked for their server's role
	roleTimeout = 10 * time.Second      // for asking, and for closing connections to a replica
	roleSlack   = 50 * time.Millisecond // how long a caller waits for the answer, beyond two round trips

	// searchFactor multiplies the questions of a round that has found a replica. In a busy pool each
	// question meets a random connection, so one question per connection would miss a third of them.
	searchFactor = 4
)

// leaveDemoted makes c close connections whose server has become a replica. go-redis does so only
// after a refused write, so a process that only reads would stay on a demoted primary.
//
// ConnMaxLifetime would be simpler, but it closes working connections even when no new one can be
// opened: after a password has changed, or while all Sentinels are down.
func leaveDemoted(c *redis.Client, round time.Duration) {
	c.AddHook(&roleWatch{client: c, began: time.Now(), period: round})
}

// A roleWatch is a hook that now and then sends HELLO after a call. The pool hands out the connection
// that came back last, so HELLO takes the one that the call has used. One answer does not stand for
// all, because a pool can have connections from before and after a failover. So each round asks as
// often as there are concurrent calls. An idle client sends nothing and has no goroutine.
type roleWatch struct {
	client *redis.Client
	began  time.Time
	period time.Duration // of a round

	calls atomic.Int32 // under way
	round atomic.Int64 // counted from began; round 0 asks nothing, because Open has just done so
	asked atomic.Int32 // in this round
	found atomic.Bool  // this round has met a replica

	// covered is true once this round has asked as often as the pool has connections. With Batch or a
	// small pool there are always more calls than that, and each would lock the pool to count them.
	covered atomic.Bool

	demotions, failures logging.Throttle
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

// around makes a call, and then asks for the role if a question is due.
func (w *roleWatch) around(ctx context.Context, call func() error) error {
	calls, start := w.calls.Add(1), time.Since(w.began)
	defer w.calls.Add(-1)
	err := call()
	if !w.isDue(start, calls) || ctx.Value(asking{}) != nil {
		return err
	}
	if err != nil && !rediscall.IsServerError(err) {
		return err // The call has left no connection to ask.
	}
	took := time.Since(w.began) - start
	if end, ok := ctx.Deadline(); ok && time.Until(end) < took+took/2 {
		return err // The caller has no time for another round trip.
	}
	pool := w.client.PoolStats()
	if w.asked.Load() >= int32(pool.TotalConns) {
		w.covered.Store(true)
	}
	// Without an idle connection, HELLO would open one, which says nothing about the others.
	if asked := w.asked.Load(); pool.IdleConns > 0 && asked < w.questions(min(calls, int32(pool.TotalConns))) &&
		w.asked.CompareAndSwap(asked, asked+1) {
		w.ask(ctx, int(pool.IdleConns), asked == 0, 2*took+roleSlack)
	}
	return err
}

// isDue begins a new round if it is time, and reports whether the round may have a question left.
func (w *roleWatch) isDue(now time.Duration, calls int32) bool {
	round := int64(now / w.period)
	if last := w.round.Load(); round > last && w.round.CompareAndSwap(last, round) {
		w.asked.Store(0)
		w.found.Store(false)
		w.covered.Store(false)
	}
	return round > 0 && (w.found.Load() || !w.covered.Load()) && w.asked.Load() < w.questions(calls)
}

// questions returns how often this round asks if the given number of connections is in use.
func (w *roleWatch) questions(busy int32) int32 {
	if w.found.Load() {
		return searchFactor * busy
	}
	return busy
}

// ask closes idle connections until one leads to a primary. The caller waits a little, or its next
// call would take the connection first. Its deadline does not apply: a timeout closes a connection.
func (w *roleWatch) ask(ctx context.Context, idle int, isFirst bool, patience time.Duration) {
	own, done := context.WithTimeout(context.WithValue(context.WithoutCancel(ctx), asking{}, true), roleTimeout)
	go func() {
		defer done()
		// In a pool that rotates, every idle connection is in use in its turn. One question visits them all.
		rotates := w.client.Options().PoolFIFO && (isFirst || w.found.Load())
		for range idle {
			demoted, err := w.closeIfDemoted(own)
			w.report(own, demoted, err)
			if err != nil || (!demoted && !rotates) {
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

// closeIfDemoted asks one connection. Every ACL allows HELLO and QUIT.
func (w *roleWatch) closeIfDemoted(ctx context.Context) (bool, error) {
	conn := oneTry{w.client.Conn()}
	defer conn.Close()
	if replica, err := topology.IsReplica(ctx, w.client, conn); !replica {
		return false, err
	}
	w.found.Store(true)
	// A Conn cannot be discarded once it is open, but the pool drops one on which a command has failed.
	_ = conn.Process(ctx, redis.NewCmd(ctx, "quit"))
	_ = conn.Process(ctx, redis.NewCmd(ctx, "hello"))
	return true, nil
}

// oneTry is a connection whose commands go-redis does not repeat. A Conn never reconnects, so each
// retry would fail again after its backoff.
type oneTry struct{ *redis.Conn }

func (c oneTry) Process(ctx context.Context, cmd redis.Cmder) error {
	return c.Conn.Process(ctx, noRetry{cmd})
}

type noRetry struct{ redis.Cmder }

func (noRetry) NoRetry() bool { return true }

func (w *roleWatch) report(ctx context.Context, demoted bool, err error) {
	switch addr := w.client.Options().Addr; {
	case demoted:
		w.demotions.Log(ctx, slog.LevelWarn, "redispatterns: closed a connection whose server has become a replica", "addr", addr)
	case err != nil && !errors.Is(err, redis.ErrClosed):
		w.failures.Log(ctx, slog.LevelWarn, "redispatterns: could not ask whether the server is still the primary",
			"addr", addr, "err", withoutArguments(err))
	}
}
