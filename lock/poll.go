package lock

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

const (
	pollInterval = time.Second      // time between the polls of a quiet queue; at most half a first lease
	waiterTTL    = 3 * pollInterval // how long a waiter stays in the queue in Redis without a poll

	// A queue polls faster if no message will announce a release, and fastest while it also moves.
	fallbackPollInterval    = pollInterval / 10
	minFallbackPollInterval = fallbackPollInterval / 10

	// fallbackTime is how long the queues poll faster after a missed message, unless another one arrives.
	fallbackTime = 30 * time.Second
)

// A poll is one request that adds waiters to the queue in Redis, or keeps them there.
type poll struct {
	number   int // sequence number within its queue; a hand-over message repeats it
	waiters  []*waiter
	periodic bool // includes all waiters and probes PUBLISH; other polls include only new waiters
	sent     time.Time
}

// pollIfDue sends a poll if a waiter is new or the periodic poll is due. Otherwise it sets the timer.
func (q *queue) pollIfDue() {
	l, now := q.spec.locker, time.Now()
	if q.polling || l.closing.Err() != nil {
		return
	}
	if q.waiters.Len() == 0 {
		q.timer.Reset(q.refused.Add(queueLinger).Sub(now))
		return
	}
	periodic := !now.Before(q.due)
	var waiters []*waiter
	for w := range q.queuedInRedis() {
		if periodic || w.lastPollNumber == 0 {
			waiters = append(waiters, w)
		}
	}
	if len(waiters) == 0 {
		q.timer.Reset(q.due.Sub(now))
		return
	}
	if periodic {
		q.due = now.Add(time.Hour) // the reply brings it forward
	}
	q.lastSent++
	q.polling = true
	for _, w := range waiters {
		if w.firstPollNumber == 0 {
			w.firstPollNumber = q.lastSent
		}
		w.lastPollNumber, w.polled = q.lastSent, now
	}
	p := poll{number: q.lastSent, waiters: waiters, periodic: periodic, sent: now}
	l.run(func() { q.send(p) })
}

// pollAt schedules the periodic poll for t, unless it is due earlier.
func (q *queue) pollAt(t time.Time) {
	if t.Before(q.due) {
		q.due = t
	}
}

// pollNow polls for all waiters at once, or after the poll in flight.
func (q *queue) pollNow() {
	q.pollAt(time.Time{})
	q.pollIfDue()
}

// send sends a poll and applies the reply. The caller does not hold Locker.mu.
func (q *queue) send(p poll) {
	l, ctx := q.spec.locker, context.Background()
	reply, err := q.spec.poll(ctx, p)
	if reply.publishError != "" {
		q.spec.reportPublishFails(reply.publishError)
	}
	if err != nil {
		l.warn(ctx, "lock: a poll of waiters failed", q.spec.failed("acquire", err))
	}
	l.mu.Lock()
	q.lastFinished = p.number
	if err != nil {
		q.applyFailure(err)
	} else {
		q.applyReply(p, reply)
	}
	var gone []any // tokens of callers that gave up meanwhile, which the poll may have queued again
	for _, w := range p.waiters {
		if w.gaveUp {
			gone = append(gone, &w.call.secret)
		}
	}
	q.polling = false
	q.pollIfDue()
	l.mu.Unlock()
	if len(gone) == 0 {
		return
	}
	mode := releaseOnce
	if err != nil { // the poll may still arrive
		mode = releaseTwice
	}
	q.spec.releaseLater(ctx, mode, gone...)
}

// applyReply ends the waits that the reply decides, and schedules the next periodic poll.
func (q *queue) applyReply(p poll, reply pollReply) {
	q.state = ErrNotAcquired
	if p.periodic {
		q.publishFails = reply.publishError != ""
	}
	if reply.done {
		q.finishAll(errDone)
	}
	for w := range q.queuedInRedis() {
		if slices.Contains(reply.holders, w.call.token()) && p.sent.After(w.lost) {
			q.checkForMissedMessage(w, p)
			w.accept(p.sent)
		}
	}
	q.lastSucceeded, q.succeeded, q.mayExpire = p.number, p.sent, time.Time{}
	if reply.untilExpiry >= 0 {
		q.mayExpire = p.sent.Add(reply.untilExpiry)
	}
	if q.waiters.Len() > 0 {
		q.refused = time.Now()
	}
	q.pollAt(p.sent.Add(q.interval(reply)))
}

// checkForMissedMessage makes all queues poll faster if w learns from a poll what a message should have
// told it. On a Cluster, the subscription is on one primary. If that primary hangs, go-redis reports
// nothing, and each hand-over on the healthy ones would wait for a periodic poll.
func (q *queue) checkForMissedMessage(w *waiter, p poll) {
	l, now := q.spec.locker, time.Now()
	// A message was due only if the poll before p succeeded, and w was in the queue in Redis by then.
	messageWasDue := q.lastSucceeded == p.number-1 && w.firstPollNumber <= q.lastSucceeded
	mayHaveExpired := !q.mayExpire.IsZero() && !now.Before(q.mayExpire) // then the poll itself admitted w
	if l.subscribed.Load() && messageWasDue && !mayHaveExpired && l.lastMessage.Before(q.succeeded) {
		l.fallbackUntil = now.Add(fallbackTime)
	}
}

// interval returns the time from a successful poll to the next periodic one.
func (q *queue) interval(reply pollReply) time.Duration {
	l := q.spec.locker
	interval := pollInterval - rand.N(pollInterval/10) // jitter keeps processes from polling together
	switch {
	case q.publishFails || time.Now().Before(l.fallbackUntil): // a queue that has just moved is likely to move again
		interval = min(max(time.Since(q.moved)/4, minFallbackPollInterval), fallbackPollInterval)
	case !l.subscribed.Load(), l.opts.NoPrefix && !reply.holderListens: // other libraries announce no release
		interval = fallbackPollInterval
	}
	if reply.untilExpiry >= 0 {
		interval = min(interval, reply.untilExpiry+time.Millisecond)
	}
	for w := range q.queuedInRedis() {
		interval = min(interval, w.call.spec.firstLease()/2)
	}
	return min(interval, l.opts.PollInterval)
}

// applyFailure ends the waits that should not continue after a failed poll. A waiter survives an outage
// for about a TTL, but fails at once if Redis rejects its first poll, as with NOPERM, OOM or MISCONF.
func (q *queue) applyFailure(err error) {
	q.state = err
	for rediscall.IsPermanent(err) && q.waiters.Len() > 0 {
		newest := waiterAt(q.waiters.Back())
		if q.lastSucceeded > newest.joinedAfter {
			break
		}
		newest.finish(err)
	}
	for q.waiters.Len() > 0 {
		oldest := waiterAt(q.waiters.Front())
		if time.Since(later(oldest.call.called, q.succeeded)) <= oldest.call.spec.maxOutage() {
			break
		}
		oldest.finish(err)
	}
	q.pollAt(time.Now().Add(fallbackPollInterval))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
