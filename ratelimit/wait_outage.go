package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/ratelimit/internal/redisstore"
)

// If the failure policy decided for the head of a line, the next waiter would get its turn at once, and
// so on: a short outage would fail the whole line, or let all of it through. Instead, the waiters whose
// turn it is keep their places until Redis is back, which holds up those behind them.

const (
	// outagePatience is for how long a line waits for Redis. It covers the 10 seconds that Wait promises,
	// and the time that the client and the circuit breaker need to notice the recovery.
	outagePatience = 12 * time.Second

	// outagePause is how often a waiter checks whether Redis is back.
	outagePause = 100 * time.Millisecond
)

// isPatient reports whether the waiter would rather ask again than have the failure policy decide.
// A line that has formed during an outage stays with the policy.
func (w *waiter) isPatient() bool {
	lasted, cause := w.Outage()
	return (w.answered || cause != nil) && lasted < outagePatience && w.left() > outagePause
}

// awaitRecovery returns when Redis replies again, or the waiter's patience ends. It only peeks, because each
// request whose reply is lost may count the events once more.
func (w *waiter) awaitRecovery(ctx context.Context, cause error) {
	w.NoteOutage(cause)
	w.limiter.log.delayed(ctx, cause)
	for redisstore.IsOutage(cause) && w.isPatient() && rediscall.Sleep(ctx, outagePause) {
		_, cause = w.limiter.decideInRedis(ctx, w.req.AsPeek())
	}
}

// timeOutInOutage applies the failure policy to a waiter whose time is up while Redis holds up its line,
// because an outage must not look like ErrLimited. It decides nothing if Redis works or FailLocal denies.
func (w *waiter) timeOutInOutage(ctx context.Context) (r Result, decided bool, err error) {
	_, cause := w.Outage()
	if cause == nil {
		return Result{}, false, nil
	}
	cause = redisstore.NotAsked(cause)
	if ended := ctx.Err(); ended != nil {
		cause = fmt.Errorf("%w: %w", ended, cause)
	}
	if r, err = w.limiter.decideWithoutRedis(ctx, w.req, cause); err == nil && !r.Allowed {
		return Result{}, false, nil
	}
	w.limiter.observe(ctx, w.key, time.Now(), r, err)
	return r, true, err
}

// withLostReply returns ErrNoReply where err would suggest that nothing was counted, although the reply to
// an earlier request of the waiter was lost.
func (w *waiter) withLostReply(err error) error {
	switch {
	case w.lost == nil || errors.Is(err, ErrNoReply):
		return err
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("%w: %w", ErrNoReply, context.Canceled)
	case errors.Is(err, ErrUnavailable):
		return w.lost
	}
	return err
}

// isClientClosed reports whether a peek failed because the client is closed. That is the only way for
// Redis to be unavailable that is not a transient outage.
func isClientClosed(err error) bool {
	return errors.Is(err, ErrUnavailable) && !redisstore.IsOutage(err)
}
