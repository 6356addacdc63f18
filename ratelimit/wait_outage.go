package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/ratelimit/internal/redisstore"
)

// This file keeps a line together while Redis fails. If the failure policy decided for the head, the next
// waiter would get its turn at once, and so on: a short outage would fail the whole line, or let all of it
// through. Instead, the waiters at the front retry until Redis is back, which holds up those behind them.

const (
	// maxOutage is how long a line waits for Redis. It covers the 10 seconds that Wait promises,
	// and the time that the client and the circuit breaker need to notice the recovery.
	maxOutage = 12 * time.Second

	// recoveryPollInterval is how often a waiter checks whether Redis is back.
	recoveryPollInterval = 100 * time.Millisecond
)

// retriesOnOutage reports whether the waiter asks again if Redis fails, instead of leaving the decision to
// the failure policy. It does if it was queued before the outage, or has joined a line that is held up. A
// line that has formed during an outage follows the policy.
func (w *waiter) retriesOnOutage() bool {
	lasted, cause := w.ticket.Outage()
	return (w.wasAnswered || cause != nil) && lasted < maxOutage && w.timeLeft() > recoveryPollInterval
}

// awaitRecovery returns when Redis replies again, or the waiter stops retrying. It only peeks, because
// each request whose reply is lost may count the events once more.
func (w *waiter) awaitRecovery(ctx context.Context, cause error) {
	w.ticket.NoteOutage(cause)
	w.limiter.log.delayed(ctx, cause)
	for redisstore.IsOutage(cause) && w.retriesOnOutage() && rediscall.Sleep(ctx, recoveryPollInterval) {
		_, cause = w.limiter.decideInRedis(ctx, w.req.AsPeek())
	}
}

// timeOutInOutage applies the failure policy to a waiter whose time is up while Redis holds up its line,
// because an outage must not look like ErrLimited. It decides nothing if Redis works or FailLocal denies.
func (w *waiter) timeOutInOutage(ctx context.Context) (r Result, isDecided bool, err error) {
	_, cause := w.ticket.Outage()
	if cause == nil {
		return Result{}, false, nil
	}
	cause = redisstore.NotAsked(cause)
	if ended := ctx.Err(); ended != nil {
		cause = fmt.Errorf("%w: %w", ended, cause)
	}
	r, err = w.limiter.decideWithoutRedis(ctx, w.req, cause)
	if err == nil && !r.Allowed {
		return Result{}, false, nil
	}
	w.limiter.observe(ctx, w.key, time.Now(), r, err)
	return r, true, err
}

// withLostReply returns ErrNoReply where err would suggest that nothing was counted, although the reply to
// an earlier request of the waiter was lost.
func (w *waiter) withLostReply(err error) error {
	switch {
	case w.lostReply == nil || errors.Is(err, ErrNoReply):
		return err
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("%w: %w", ErrNoReply, context.Canceled)
	case errors.Is(err, ErrUnavailable):
		return w.lostReply
	}
	return err
}

// isClientClosed reports whether a peek failed because the client is closed. Every other
// ErrUnavailable is a transient outage.
func isClientClosed(err error) bool {
	return errors.Is(err, ErrUnavailable) && !redisstore.IsOutage(err)
}
