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
	roleRound   = 10 * time.Second      // interval between checks of a connection in use
	roleTimeout = 10 * time.Second      // time limit for checking one connection and closing it
	roleSlack   = 10 * time.Millisecond // time that a caller waits for a check, beyond two round trips

	// searchFactor multiplies the checks of a round that has found a replica. In a busy pool each check
	// gets a random connection, so one check per connection would miss a third of them.
	searchFactor = 4
)

// leaveDemoted makes c close connections whose server has become a replica. go-redis does so only
// after a refused write, so a process that only reads would stay on a demoted primary. roundTrip is
// a first estimate of the latency to the server, and may be too high.
//
// ConnMaxLifetime would be simpler, but it closes working connections even when no new one can be
// opened: after a password has changed, or while all Sentinels are down.
func leaveDemoted(c *redis.Client, round, roundTrip time.Duration) {
	w := &roleWatch{client: c, began: time.Now(), period: round, fifo: c.Options().PoolFIFO}
	w.roundTrip.Store(int64(roundTrip))
	c.AddHook(w)
}

// A roleWatch is a hook that checks the server's role by sending HELLO after some calls. An idle client
// sends nothing and has no goroutine.
//
// A pool can hold connections from before and after a failover, so one reply does not speak for all.
// Time is divided into rounds, and each round has a budget of one check for each connection in use:
//
//   - The default pool hands out the connection that was returned last, so a check gets the one that
//     the call has just used. As many connections are in use as there are concurrent calls.
//   - A FIFO pool uses all its connections in turn, so the checks walk through the idle ones.
type roleWatch struct {
	client *redis.Client
	began  time.Time
	period time.Duration // length of a round
	fifo   bool          // whether the client has PoolFIFO

	calls     atomic.Int32 // number of calls in flight
	roundTrip atomic.Int64 // usual duration of a check, in nanoseconds

	round        atomic.Int64 // current round; round 0 has no checks, because Open has just made one
	checks       atomic.Int32 // number of checks in this round
	foundReplica atomic.Bool  // whether a check of this round has found a replica

	// covered is true once this round has made as many checks as the pool has connections. With Batch or
	// a small pool there are always more calls than that, and each would lock the pool to count them.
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

// roleCheckKey marks the context of the watch's own commands.
type roleCheckKey struct{}

// around makes a call, and then starts a check if one is due.
//
// The caller waits for that check, or else its next call would compete for the same connection. It waits
// for two usual round trips at most, however long its own call took: that call may have been a blocking
// one, or Redis may be paused.
func (w *roleWatch) around(ctx context.Context, call func() error) error {
	calls, start := w.calls.Add(1), time.Since(w.began)
	defer w.calls.Add(-1)
	err := call()
	if !w.isDue(start, calls) || ctx.Value(roleCheckKey{}) != nil {
		return err
	}
	if err != nil && !rediscall.IsServerError(err) {
		return err // The call has left no connection to check.
	}
	roundTrip := min(time.Since(w.began)-start, time.Duration(w.roundTrip.Load()))
	if end, ok := ctx.Deadline(); ok && time.Until(end) < roundTrip+roundTrip/2 {
		return err // The caller has no time for another round trip.
	}
	idle, ok := w.reserveCheck(calls)
	if !ok {
		return err
	}
	maxWait := 2*roundTrip + roleSlack
	checked, release := context.WithCancel(ctx)
	defer release()
	go w.checkIdle(ctx, idle, maxWait, release)
	select {
	case <-checked.Done():
	case <-time.After(maxWait):
	}
	return err
}

// isDue begins a new round if it is time, and reports whether the round may have a check left. It does
// not lock the pool.
func (w *roleWatch) isDue(now time.Duration, calls int32) bool {
	round := int64(now / w.period)
	if last := w.round.Load(); round > last && w.round.CompareAndSwap(last, round) {
		w.checks.Store(0)
		w.foundReplica.Store(false)
		w.covered.Store(false)
	}
	if round == 0 || (w.covered.Load() && !w.foundReplica.Load()) {
		return false
	}
	return w.fifo || w.checks.Load() < w.budget(calls)
}

// budget returns the number of checks in this round, given the number of connections in use.
func (w *roleWatch) budget(inUse int32) int32 {
	if w.foundReplica.Load() {
		return searchFactor * inUse
	}
	return inUse
}

// reserveCheck takes one check from the budget, and returns the number of idle connections. It fails if
// none is idle, because HELLO would then open a new connection, which says nothing about the others.
func (w *roleWatch) reserveCheck(calls int32) (idle int, ok bool) {
	pool := w.client.PoolStats()
	checks, inUse := w.checks.Load(), int32(pool.TotalConns)
	if checks >= inUse {
		w.covered.Store(true)
	}
	if !w.fifo {
		inUse = min(inUse, calls)
	}
	if pool.IdleConns == 0 || checks >= w.budget(inUse) {
		return 0, false
	}
	return int(pool.IdleConns), w.checks.CompareAndSwap(checks, checks+1)
}

// checkIdle closes idle connections until one leads to a primary, and then calls release. In a FIFO pool
// it continues while the budget lasts. It checks at most idle connections.
func (w *roleWatch) checkIdle(ctx context.Context, idle int, maxWait time.Duration, release func()) {
	defer release()
	// The caller's deadline does not apply, because a timeout closes a connection.
	ctx = context.WithValue(context.WithoutCancel(ctx), roleCheckKey{}, true)
	for left := idle - 1; left >= 0; left-- {
		began := time.Now()
		demoted, err := w.closeIfDemoted(ctx)
		w.report(ctx, demoted, err)
		if err != nil {
			return
		}
		if demoted {
			continue
		}
		// The cap lets the estimate follow a server that has moved away, but not one slow reply.
		w.roundTrip.Store(int64(min(time.Since(began), maxWait)))
		release()
		if !w.fifo || left == 0 {
			return
		}
		if _, ok := w.reserveCheck(0); !ok { // a FIFO pool's budget does not depend on the calls
			return
		}
	}
}

// closeIfDemoted checks one connection, and reports whether it has closed it. Every ACL allows HELLO and QUIT.
func (w *roleWatch) closeIfDemoted(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, roleTimeout)
	defer cancel()
	conn := noRetryConn{w.client.Conn()}
	defer conn.Close()
	replica, err := topology.IsReplica(ctx, w.client, conn)
	if !replica {
		return false, err
	}
	w.foundReplica.Store(true)
	// A Conn cannot be discarded once it is open, but the pool drops one on which a command has failed.
	// The first QUIT makes the second fail.
	_ = conn.Process(ctx, redis.NewCmd(ctx, "quit"))
	_ = conn.Process(ctx, redis.NewCmd(ctx, "quit"))
	return true, nil
}

// noRetryConn is a connection whose commands go-redis does not retry. A Conn never reconnects, so each
// retry would fail again after its backoff.
type noRetryConn struct{ *redis.Conn }

func (c noRetryConn) Process(ctx context.Context, cmd redis.Cmder) error {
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
