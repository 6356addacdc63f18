package ratelimit

import (
	"context"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// This file decides when the head of a line asks again after a denial.
//
// If the next free slot is beyond meter.Horizon, the heads of all processes wait for the same slot, and
// the first to ask for it gets it. Each head asks its askAhead before the slot, which grows with every
// slot that it loses. So the head that has lost most often asks first, and no process starves because
// it is further from Redis.
//
// No slot can be reserved before meter.Horizon. If askAhead stopped there, all heads that had reached
// it would ask at once, and the closest process would always win. So the steps shrink instead:
//
//	lost slots  0    1      2    ...  10   20     50   100
//	askAhead    50s  50.5s  51s  ...  55s  57.5s  59s  59.5s
//
// Such steps can be smaller than the differences in latency, so each head also allows for its own round trip.
const (
	initialAskAhead = 50 * time.Second
	askAheadStep    = 500 * time.Millisecond // more than the usual difference in latency between processes
	fullSteps       = 10                     // lost slots after which the steps shrink
)

// askAhead returns how long before a distant slot the waiter asks for it.
func (w *waiter) askAhead() time.Duration {
	lost := time.Duration(w.lostSlots)
	switch {
	case !w.takesReservations():
		return 0
	case lost <= fullSteps:
		return initialAskAhead + lost*askAheadStep
	}
	const room = meter.Horizon - initialAskAhead - fullSteps*askAheadStep
	return meter.Horizon - room*fullSteps/lost
}

// recheckInterval is how often a sleeping head checks whether the key was reset or its limit raised.
const recheckInterval = 30 * time.Second

// sleepAsHead sleeps after a denial until it is worth asking again.
func (w *waiter) sleepAsHead(ctx context.Context, denied *attempt) {
	var watchUntil time.Time
	// A request with ShortWaitOnly is also denied if the slot is merely beyond reserveAhead. That only means
	// that the line already has its one long reservation, so it is not reported as a denial by the limit.
	if !denied.req.ShortWaitOnly {
		w.observe(ctx, denied)
		isBehindReservedWindows := w.isSingleFixedWindow(denied.result.Source) && denied.result.RetryAfter > denied.req.Limits[0].Per
		if isBehindReservedWindows { // Their waiters can cancel and free them until they are due.
			watchUntil = time.Now().Add(meter.Horizon)
		}
	}
	w.sleepAndRecheck(ctx, time.Now().Add(w.planRetry(denied)), watchUntil)
}

// planRetry returns how long the head sleeps after a denial. A slot that was too distant counts as lost.
func (w *waiter) planRetry(denied *attempt) time.Duration {
	untilSlot, reserveAhead := denied.result.RetryAfter, w.reserveAhead(denied.result.Source)
	switch {
	case denied.req.ShortWaitOnly && untilSlot > reserveAhead:
		// Wake when the line may make a long reservation, or when the slot needs none.
		return min(time.Until(denied.turn.NextLongAt), untilSlot-reserveAhead)
	case untilSlot <= denied.req.MaxWait || !w.takesReservations():
		// The slot cannot be reserved. A denial within MaxWait comes from a block, or from a token bucket
		// whose limit was lowered.
		return untilSlot
	}
	w.lostSlots++
	roundTrip := time.Since(denied.began)
	return untilSlot - w.askAhead() - roundTrip
}

// sleepAndRecheck sleeps until retryAt. It returns earlier if ctx ends, the line wakes the waiter, the
// client is closed, or a peek finds an earlier slot. It peeks every moveUpInterval until watchUntil, and
// every recheckInterval after that.
func (w *waiter) sleepAndRecheck(ctx context.Context, retryAt, watchUntil time.Time) {
	for {
		interval := recheckInterval
		if time.Now().Before(watchUntil) {
			interval = moveUpInterval
		}
		if time.Until(retryAt) <= interval {
			w.sleepOrWake(ctx, time.Until(retryAt))
			return
		}
		if !w.sleepOrWake(ctx, interval) {
			return
		}
		r, err := w.limiter.ask(ctx, w.key, w.req.N, meter.Peeking)
		if isClientClosed(err) || isClientClosed(r.cause) {
			return
		}
		if err != nil || r.Source == FromFailurePolicy {
			continue // Redis may be back by retryAt.
		}
		if earlier := time.Now().Add(r.RetryAfter - w.askAhead()); earlier.Before(retryAt) {
			retryAt = earlier
		}
	}
}
