package lock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A call that gives up cannot know whether Redis has executed its request, or still will. So its token
// is released in the background. If that fails too, the lock becomes an orphan, which a sweep releases
// when Redis is back. The limits bound memory in an outage; a lock beyond them expires by itself.
const (
	maxCleaners      = 100         // This many goroutines send clean-ups to one server at a time.
	maxCleanups      = 10_000      // This many locks of one server can wait for a clean-up.
	maxCleanupTokens = 1000        // One request releases this many tokens.
	maxBacklog       = 100_000     // This many tokens of one lock can wait for a request.
	lateness         = time.Second // A request may arrive this long after its caller gave up.
)

// A cleanup collects the tokens of callers that have given up one lock.
type cleanup struct {
	spec   *lockSpec
	ctx    context.Context // It is that of the first caller. Only its values are used.
	tokens []any
	late   []any         // A late request may still make these tokens holders, so they are released twice.
	ttl    time.Duration // It is the longest TTL that one of the callers asked for.
}

// A cleanupLine has the clean-ups for one server, so that a server that hangs delays only its own. It is
// guarded by the Locker's mutex.
type cleanupLine struct {
	due      []*cleanup // These wait for a cleaner, oldest first.
	cleaners int        // This many goroutines run cleanUp.
}

// releaseLater releases in the background what the tokens may have acquired. If late is set, it does so
// again after a second, because a request may still arrive. If many callers give up at once, they share
// a few requests.
func (s *lockSpec) releaseLater(ctx context.Context, late bool, tokens ...any) {
	l := s.locker
	line := l.cleanupLines.At(l.client.Server(s.key()))
	l.mu.Lock()
	c := l.cleanups[s.key()]
	isFirst := c == nil
	if (isFirst && len(line.due) >= maxCleanups) || (!isFirst && len(c.tokens) >= maxBacklog) {
		l.mu.Unlock()
		l.warn(ctx, cleanupFailed, s.failed("release", errors.New("too many clean-ups are waiting for Redis")))
		return
	}
	if isFirst {
		c = &cleanup{spec: s, ctx: ctx}
		l.cleanups[s.key()] = c
	}
	c.tokens, c.ttl = append(c.tokens, tokens...), max(c.ttl, s.ttl)
	if late {
		c.late = append(c.late, tokens...)
	}
	closed := l.closing.Err() != nil
	if isFirst && !closed {
		line.due = append(line.due, c)
		if line.cleaners < maxCleaners {
			line.cleaners++
			l.run(func() { l.cleanUp(line) })
		}
	}
	l.mu.Unlock()
	if isFirst && closed { // nothing runs in the background any more
		c.send()
	}
}

const cleanupFailed = "lock: a clean-up failed, the lock may stay held until it expires"

// cleanUp sends clean-ups until none is due.
func (l *Locker) cleanUp(line *cleanupLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for goOn := true; goOn && len(line.due) > 0; {
		c := line.due[0]
		line.due[0], line.due = nil, line.due[1:]
		l.mu.Unlock()
		goOn = c.send()
		l.mu.Lock()
	}
	line.cleaners--
}

// send sends requests until no tokens are left. It reports false if it gave up because Redis fails
// while Close waits.
func (c *cleanup) send() bool {
	s, ctx, l := c.spec, c.ctx, c.spec.locker
	l.mu.Lock()
	defer l.mu.Unlock()
	defer delete(l.cleanups, s.key())
	for len(c.tokens) > 0 {
		tokens, late, expires := oneRequest(c.tokens), c.late, time.Now().Add(c.ttl)
		c.tokens, c.late = c.tokens[len(tokens):], nil
		l.mu.Unlock()
		failed := !s.tryCleanup(ctx, "release", func(ctx context.Context) error { return s.releaseAbandoned(ctx, tokens) })
		if failed {
			l.sweepLater(orphan{s, tokens, expires})
		}
		if len(late) > 0 {
			time.AfterFunc(lateness, func() {
				if l.closing.Err() == nil {
					s.releaseLater(ctx, false, late...)
				}
			})
		}
		l.mu.Lock()
		if failed && l.closing.Err() != nil {
			return false
		}
		if failed { // an outage must not pile them up
			c.tokens, c.late = oneRequest(c.tokens), oneRequest(c.late)
		}
	}
	return true
}

// oneRequest returns the first tokens, as a copy that does not keep the others alive.
func oneRequest(tokens []any) []any { return slices.Clone(tokens[:min(len(tokens), maxCleanupTokens)]) }

// tryCleanup calls undo a few times, even if ctx is done. It logs a failure, and reports success.
func (s *lockSpec) tryCleanup(ctx context.Context, op string, undo func(context.Context) error) bool {
	err := rediscall.Cleanup(ctx, undo)
	if err != nil {
		s.locker.warn(ctx, cleanupFailed, s.failed(op, err))
	}
	return err == nil
}

const (
	maxOrphans = 10_000 // This many locks can wait for a sweep.
	sweepPause = 3 * time.Second
)

// An orphan is a lock that no caller wants, and that could not be released. The message "held" frees
// such a lock only while the Locker is subscribed, and an outage can last longer than that.
type orphan struct {
	spec    *lockSpec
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
		server := l.client.Server(o.spec.key())
		if silent[server] {
			return false
		}
		err := o.spec.releaseAbandoned(l.closing, o.tokens)
		if err == nil || errors.Is(err, redis.ErrClosed) || redis.HasErrorPrefix(err, "WRONGTYPE") {
			return true
		}
		silent[server] = !rediscall.IsServerError(err)
		return false
	})
	l.mu.Lock()
	l.sweeping = false
	l.mu.Unlock()
	l.sweepLater(orphans...)
}
