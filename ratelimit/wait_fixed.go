package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// This file has the parts of Wait that only a single fixed window needs. It has a count for each window,
// so it can give back any reservation, and its waiters may reserve many windows ahead. In return, they
// must give back what they abandon, and move up into the windows that others have freed.

const (
	// windowsAhead is how many windows ahead any waiter may reserve.
	windowsAhead = 10

	// moveUpInterval is how often a waiter checks whether an earlier window has been freed.
	moveUpInterval = time.Second

	// cancelGrace is how long a canceled waiter stays to give back its reservation, in case its process
	// is about to exit.
	cancelGrace = 50 * time.Millisecond
)

// isSingleFixedWindow reports whether the source counts in the fixed windows of a single limit. Only Redis
// does: FailLocal keeps no count for each future window.
func (w *waiter) isSingleFixedWindow(source Source) bool {
	rules := w.limiter.rules
	return source == FromRedis && len(rules) == 1 && (rules[0].Algorithm == meter.FixedWindow || w.req.Limits[0].IsCalendar())
}

// decideOrUndo is like decide, but if ctx is canceled meanwhile, it still reads the reply and gives the
// events back. Otherwise abandoned requests could fill all windows within windowsAhead.
func (l *Limiter) decideOrUndo(ctx context.Context, req meter.Request) (Result, error) {
	var r Result
	var err error
	delivered := make(chan struct{}) // unbuffered, so that the result is either received or undone
	abandoned, finished := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(finished)
		detached := context.WithoutCancel(ctx)
		if deadline, ok := ctx.Deadline(); ok {
			var stop context.CancelFunc
			detached, stop = context.WithDeadline(detached, deadline)
			defer stop()
		}
		r, err = l.decide(detached, req)
		select {
		case delivered <- struct{}{}:
		case <-abandoned:
			if r.event != nil {
				r.event.cancel(ctx)
			}
		}
	}()
	select {
	case <-delivered:
		return r, err
	case <-ctx.Done():
	}
	if !isCanceled(ctx) { // The deadline ends the request too.
		<-delivered
		return r, err
	}
	close(abandoned)
	select {
	case <-finished:
		if !errors.Is(err, ErrNoReply) && !errors.Is(r.cause, ErrNoReply) {
			return Result{}, ctx.Err()
		}
	case <-time.After(cancelGrace):
	}
	return Result{}, fmt.Errorf("%w: %w", ErrNoReply, ctx.Err())
}

// moveUp trades a reservation for one in an earlier window that canceled waiters have freed, for as long
// as there is an earlier window. It returns the final reservation and when that is due.
//
// Only the first waiter of each window polls Redis. When it moves, the line wakes the next one.
func (w *waiter) moveUp(ctx context.Context, r Result, due time.Time) (Result, time.Time) {
	req, window := w.req, w.req.Limits[0].Per
	req.ApproximateRetry = true
	for time.Until(due) > max(window, moveUpInterval) {
		pause := moveUpInterval
		if w.ticket.PreviousReservation() == w.ticket.ReservedAt() {
			pause = time.Until(due)
		}
		w.sleepOrWake(ctx, pause)
		if ctx.Err() != nil || !time.Now().Before(due) {
			break
		}
		req.NotBefore = w.ticket.PreviousReservation()
		if req.NotBefore == w.ticket.ReservedAt() { // An earlier waiter is still in the same window.
			continue
		}
		req.MaxWait = max(time.Until(due)-window/2, 0) // any earlier window, with a margin for latency
		if !w.isStillReserved(ctx, due) {
			break
		}
		// Without its reply, the new reservation could not be canceled.
		d, err := w.limiter.algorithm.Decide(context.WithoutCancel(ctx), req)
		if err != nil {
			w.limiter.log.delayed(ctx, err)
			break
		}
		if d.Counted {
			due = time.Now().Add(d.Wait)
			r.event.cancel(ctx)
			r = w.limiter.result(req, d)
			w.ticket.SetReserved(d.Record.At)
		}
	}
	return r, due
}

// isStillReserved reports whether the waiter's window still counts its events. After Reset it does not,
// and moving up would count them again.
func (w *waiter) isStillReserved(ctx context.Context, due time.Time) bool {
	req, limit := w.req.AsPeek(), w.req.Limits[0]
	req.ApproximateRetry, req.NotBefore = true, w.ticket.ReservedAt()
	req.N = limit.Events - w.req.N + 1 // fits into the window only if the waiter's events are gone
	d, err := w.limiter.algorithm.Decide(ctx, req)
	return err == nil && d.Wait > time.Until(due)+limit.Per/2
}
