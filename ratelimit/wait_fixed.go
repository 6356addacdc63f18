package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// This file has the parts of Wait that only a lone fixed window needs. Its waiters reserve many windows
// ahead, so they must give back what they abandon, and use what others have given back.

// decideOrUndo is like decide, but if ctx is canceled meanwhile, it still reads the reply and gives the
// events back. Otherwise abandoned requests could fill all near windows.
func (l *Limiter) decideOrUndo(ctx context.Context, req meter.Request) (Result, error) {
	var r Result
	var err error
	offer := make(chan struct{}) // unbuffered, so that the result is either taken or undone
	gone, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		detached := context.WithoutCancel(ctx)
		if deadline, ok := ctx.Deadline(); ok {
			var stop context.CancelFunc
			detached, stop = context.WithDeadline(detached, deadline)
			defer stop()
		}
		r, err = l.decide(detached, req)
		select {
		case offer <- struct{}{}:
		case <-gone:
			if r.event != nil {
				r.event.cancel(ctx)
			}
		}
	}()
	select {
	case <-offer:
		return r, err
	case <-ctx.Done():
	}
	if !errors.Is(ctx.Err(), context.Canceled) { // the deadline ends the request too
		<-offer
		return r, err
	}
	close(gone)
	select {
	case <-done:
		if !errors.Is(err, ErrNoReply) && !errors.Is(r.cause, ErrNoReply) {
			return Result{}, ctx.Err()
		}
	case <-time.After(cancelGrace):
	}
	return Result{}, fmt.Errorf("%w: %w", ErrNoReply, ctx.Err())
}

// hasWindows reports whether the source counts in the fixed windows of a single limit.
func (w *waiter) hasWindows(source Source) bool {
	rules := w.limiter.rules
	return source == FromRedis && len(rules) == 1 && (rules[0].Algorithm == meter.FixedWindow || w.req.Limits[0].IsCalendar())
}

// moveUp trades a reservation for one in an earlier fixed window that canceled waiters have freed.
// The first waiter of each window looks once a second, and the others follow when it has moved.
func (w *waiter) moveUp(ctx context.Context, r Result, due time.Time) (Result, time.Time) {
	req, per := w.req, w.req.Limits[0].Per
	for time.Until(due) > max(per, meter.ReserveAhead) {
		pause := meter.ReserveAhead
		if w.PreviousReservation() == w.ReservedAt() {
			pause = time.Until(due)
		}
		w.nap(ctx, pause)
		if ctx.Err() != nil || !time.Now().Before(due) {
			break
		}
		req.ApproximateRetry, req.NotBefore, req.MaxWait = true, w.PreviousReservation(), max(time.Until(due)-per/2, 0)
		if req.NotBefore == w.ReservedAt() {
			continue
		}
		if !w.isReserved(ctx, due) {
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
			w.SetReserved(d.Record.At)
		}
	}
	return r, due
}

// isReserved reports whether the waiter's window still has its events. After Reset it has not, and
// moving up would count them anew.
func (w *waiter) isReserved(ctx context.Context, due time.Time) bool {
	req, limit := w.req.AsPeek(), w.req.Limits[0]
	req.ApproximateRetry, req.NotBefore, req.N = true, w.ReservedAt(), limit.Events-w.req.N+1 // fits only without them
	d, err := w.limiter.algorithm.Decide(ctx, req)
	return err == nil && d.Wait > time.Until(due)+limit.Per/2
}
