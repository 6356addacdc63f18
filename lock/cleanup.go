package lock

import (
	"context"
	"errors"
	"slices"
	"time"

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

// releaseLater releases in the background what the tokens may have acquired. If late is set, it does so
// again after a second, because a request may still arrive. If many callers give up at once, they share
// a few requests.
func (s *lockSpec) releaseLater(ctx context.Context, late bool, tokens ...any) {
	l := s.locker
	server := l.serverOf(s)
	l.mu.Lock()
	c := l.cleanups[s.key()]
	isFirst := c == nil
	if (isFirst && len(server.dueCleanups) >= maxCleanups) || (!isFirst && len(c.tokens) >= maxBacklog) {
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
		server.dueCleanups = append(server.dueCleanups, c)
		if server.cleaners < maxCleaners {
			server.cleaners++
			l.run(func() { l.cleanUp(server) })
		}
	}
	l.mu.Unlock()
	if isFirst && closed { // nothing runs in the background any more
		c.send()
	}
}

const cleanupFailed = "lock: a clean-up failed, the lock may stay held until it expires"

// cleanUp sends clean-ups until none is due.
func (l *Locker) cleanUp(server *serverState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for goOn := true; goOn && len(server.dueCleanups) > 0; {
		c := server.dueCleanups[0]
		server.dueCleanups[0], server.dueCleanups = nil, server.dueCleanups[1:]
		l.mu.Unlock()
		goOn = c.send()
		l.mu.Lock()
	}
	server.cleaners--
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
