package lock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

const (
	maxCleaners   = 100         // goroutines that send clean-ups
	maxDismissals = 10_000      // locks that wait for one of them; the others expire by themselves
	maxDismissed  = 1000        // tokens in one request
	maxBacklog    = 100_000     // tokens of one lock that wait for a request; the others expire by themselves
	lateness      = time.Second // how late a request may arrive
)

// A dismissal collects the tokens of callers that have given up one lock.
type dismissal struct {
	claim  *claim
	ctx    context.Context // of the first caller, for its values
	tokens []any
	late   []any         // those of them that a late request may still make holders
	ttl    time.Duration // the longest of their TTLs
}

// dismissLater releases in the background what the tokens may have acquired. If late is set, it does so
// again after a second, because a request may still arrive. If many callers give up at once, they share
// a few requests.
func (c *claim) dismissLater(ctx context.Context, late bool, tokens ...any) {
	l := c.locker
	l.mu.Lock()
	d := l.dismissals[c.key()]
	isFirst := d == nil
	if (isFirst && len(l.dismissals) >= maxDismissals) || (!isFirst && len(d.tokens) >= maxBacklog) {
		l.mu.Unlock()
		l.warn(ctx, cleanupFailed, c.failed("release", errors.New("too many clean-ups are waiting for Redis")))
		return
	}
	if isFirst {
		d = &dismissal{claim: c, ctx: ctx}
		l.dismissals[c.key()] = d
	}
	d.tokens, d.ttl = append(d.tokens, tokens...), max(d.ttl, c.ttl)
	if late {
		d.late = append(d.late, tokens...)
	}
	closed := l.closing.Err() != nil
	if isFirst && !closed {
		l.dueCleanups = append(l.dueCleanups, d)
		if l.cleaners < maxCleaners {
			l.cleaners++
			l.run(l.cleanUp)
		}
	}
	l.mu.Unlock()
	if isFirst && closed { // nothing runs in the background any more
		d.send()
	}
}

const cleanupFailed = "lock: a clean-up failed, the lock may stay held until it expires"

// cleanUp sends clean-ups until none is due.
func (l *Locker) cleanUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for goOn := true; goOn && len(l.dueCleanups) > 0; {
		d := l.dueCleanups[0]
		l.dueCleanups[0], l.dueCleanups = nil, l.dueCleanups[1:]
		l.mu.Unlock()
		goOn = d.send()
		l.mu.Lock()
	}
	l.cleaners--
}

// send sends requests until no tokens are left. It reports false if it gave up because Redis fails
// while Close waits.
func (d *dismissal) send() bool {
	c, ctx, l := d.claim, d.ctx, d.claim.locker
	l.mu.Lock()
	defer l.mu.Unlock()
	defer delete(l.dismissals, c.key())
	for len(d.tokens) > 0 {
		tokens, late, expires := oneRequest(d.tokens), d.late, time.Now().Add(d.ttl)
		d.tokens, d.late = d.tokens[len(tokens):], nil
		l.mu.Unlock()
		failed := !c.tryCleanup(ctx, "release", func(ctx context.Context) error { return c.dismiss(ctx, tokens) })
		if failed {
			l.sweepLater(orphan{c, tokens, expires})
		}
		if len(late) > 0 {
			time.AfterFunc(lateness, func() {
				if l.closing.Err() == nil {
					c.dismissLater(ctx, false, late...)
				}
			})
		}
		l.mu.Lock()
		if failed && l.closing.Err() != nil {
			return false
		}
		if failed { // an outage must not pile them up
			d.tokens, d.late = oneRequest(d.tokens), oneRequest(d.late)
		}
	}
	return true
}

// oneRequest returns the first tokens, as a copy that does not keep the others alive.
func oneRequest(tokens []any) []any { return slices.Clone(tokens[:min(len(tokens), maxDismissed)]) }

// tryCleanup calls undo a few times, even if ctx is done. It logs a failure, and reports success.
func (c *claim) tryCleanup(ctx context.Context, op string, undo func(context.Context) error) bool {
	err := rediscall.Cleanup(ctx, undo)
	if err != nil {
		c.locker.warn(ctx, cleanupFailed, c.failed(op, err))
	}
	return err == nil
}

const (
	maxOrphans = 10_000 // the others expire by themselves
	sweepPause = 3 * time.Second
)

// An orphan is a lock that no caller wants, and that could not be released. The message "held" frees
// such a lock only while the Locker is subscribed, and an outage can last longer than that.
type orphan struct {
	claim   *claim
	tokens  []any
	expires time.Time
}

// sweepLater keeps trying to release the orphans until they expire.
func (l *Locker) sweepLater(orphans ...orphan) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, o := range orphans {
		if len(l.orphans) < maxOrphans && time.Until(o.expires) > sweepPause {
			l.orphans = append(l.orphans, o)
		}
	}
	if l.sweeping || len(l.orphans) == 0 {
		return
	}
	l.sweeping = true
	time.AfterFunc(sweepPause, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		due := l.orphans
		l.orphans = nil
		l.run(func() { l.sweep(due) })
	})
}

// sweep tries once to release the orphans. It skips a server that has not replied.
func (l *Locker) sweep(orphans []orphan) {
	silent := map[string]bool{}
	orphans = slices.DeleteFunc(orphans, func(o orphan) bool {
		server := l.client.Server(o.claim.key())
		if silent[server] {
			return false
		}
		err := o.claim.dismiss(l.closing, o.tokens)
		if err == nil || errors.Is(err, redis.ErrClosed) || redis.HasErrorPrefix(err, "WRONGTYPE") {
			return true
		}
		silent[server] = !rediscall.IsReply(err)
		return false
	})
	l.mu.Lock()
	l.sweeping = false
	l.mu.Unlock()
	l.sweepLater(orphans...)
}
