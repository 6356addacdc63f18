package lock

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// complete ends the lease and remembers that the work under it is done. It returns the outcome that
// was stored first.
func (a *acquisition) complete(keep time.Duration, own outcome) (outcome, error) {
	a.releasing.Lock()
	defer a.releasing.Unlock()
	defer a.spec.locker.untrack(a)
	a.advance(phaseCompleting, phaseLeased)
	first, err := a.recordDone(keep, own)
	leased := a.end(phaseReleasing, context.Canceled)
	if err == nil {
		a.advance(phaseReleased, phaseReleasing, phaseClosed)
		if leased {
			a.report(Event{Kind: Released})
		}
		return first, nil
	}
	isOutage := isTransient(err)
	err = a.spec.failed("complete", err)
	a.spec.locker.warn(a.ctx, "lock: finished work was not recorded, it may be done again", err)
	if errors.Is(err, ErrLost) {
		if leased {
			a.lostAtRelease()
		}
		return "", err
	}
	a.releaseMaybeSent = true // the reply may have been lost, and then the lock is not held any more
	a.report(Event{Kind: Failed, Err: err})
	if isOutage { // the caller must not wait through the outage again, for the release
		a.advance(phaseAbandoned, phaseReleasing, phaseClosed)
		a.spec.releaseLater(a.ctx, releaseOnce, &a.secret)
	}
	return "", err
}

const (
	minRecordTime = 5 * time.Second // how long to try even if the context or the lease has ended
	recordMargin  = time.Second     // time left of the lease when the attempts end, so that it is not lost
)

var errNoReply = errors.New("no reply from Redis")

// isTransient reports whether a later attempt to record finished work may succeed. Other calls fail at once
// while Redis cannot save a snapshot or is out of memory. This one waits, because the next snapshot or
// an expiring key can end the refusal, and giving up makes the work run twice.
func isTransient(err error) bool {
	return !rediscall.IsPermanent(err) || redis.HasErrorPrefix(err, "MISCONF ") || redis.IsOOMError(err)
}

// recordDone stores that the work is done. It keeps trying during an outage, because the work will be
// done again if it fails.
func (a *acquisition) recordDone(keep time.Duration, own outcome) (outcome, error) {
	began, failure := time.Now(), errNoReply
	for left := minRecordTime; left > 0; left = time.Until(a.recordDeadline(began)) {
		// An attempt is short, so that one that hangs does not hide the end of the caller's context.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(a.ctx), min(left, minRecordTime))
		first, err := a.spec.done(ctx, &a.secret, keep, own)
		cancel()
		if err == nil || errors.Is(err, ErrLost) || errors.Is(err, redis.ErrClosed) || !isTransient(err) {
			return first, err
		}
		if !errors.Is(err, context.DeadlineExceeded) { // callers would take it for the end of their own context
			failure = err
		}
		rediscall.Sleep(a.spec.locker.closing, retryDelay)
		if a.spec.locker.closing.Err() != nil {
			break
		}
	}
	return "", failure
}

// recordDeadline returns when recordDone gives up. That is at most a TTL after it began, because
// renewals may succeed while the record fails.
func (a *acquisition) recordDeadline(began time.Time) time.Time {
	limit := minRecordTime
	if a.ctx.Err() == nil {
		limit = max(limit, min(a.deadline().Sub(began)-recordMargin, a.spec.ttl))
	}
	return began.Add(limit)
}
