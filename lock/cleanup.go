package lock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A call that gives up cannot know whether Redis has executed its request, or still will. So a cleanup
// releases its token in the background. If that fails too, the lock becomes an orphan, which a sweep
// releases when Redis is back. These limits bound memory in an outage; locks beyond them are left to expire.
const (
	maxCleaners      = 100         // goroutines that send cleanups to one server
	maxCleanups      = 10_000      // locks of one server that can wait for a cleanup
	maxCleanupTokens = 1000        // tokens in one request
	maxBacklog       = 100_000     // tokens of one lock that can wait for a request
	maxRequestDelay  = time.Second // how long after its caller gave up a request may still arrive
)

// A cleanup collects the tokens of callers that have given up on one lock.
type cleanup struct {
	spec   *lockSpec
	ctx    context.Context // the first caller's context, used only for its values
	tokens []any
	again  []any         // tokens to release a second time
	ttl    time.Duration // longest TTL that a caller asked for
}

// A cleanupMode says how often a cleanup releases its tokens.
type cleanupMode uint8

const (
	releaseOnce  cleanupMode = iota
	releaseTwice             // again after maxRequestDelay, because a request may still be on its way
)

// releaseLater releases in the background whatever the tokens may have acquired, and removes them from the
// queue. Callers that give up at the same time share requests.
func (s *lockSpec) releaseLater(ctx context.Context, mode cleanupMode, tokens ...any) {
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
	if mode == releaseTwice {
		c.again = append(c.again, tokens...)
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

// cleanUp sends cleanups until none is due.
func (l *Locker) cleanUp(server *serverState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for keepGoing := true; keepGoing && len(server.dueCleanups) > 0; {
		c := server.dueCleanups[0]
		server.dueCleanups[0], server.dueCleanups = nil, server.dueCleanups[1:]
		l.mu.Unlock()
		keepGoing = c.send()
		l.mu.Lock()
	}
	server.cleaners--
}

// send sends requests until no tokens are left. It reports false if it gave up because Redis is
// failing while Close waits.
func (c *cleanup) send() bool {
	s, ctx, l := c.spec, c.ctx, c.spec.locker
	l.mu.Lock()
	defer l.mu.Unlock()
	defer delete(l.cleanups, s.key())
	for len(c.tokens) > 0 {
		tokens, again, expires := firstBatch(c.tokens), c.again, time.Now().Add(c.ttl)
		c.tokens, c.again = c.tokens[len(tokens):], nil
		l.mu.Unlock()
		failed := !s.tryCleanup(ctx, "release", func(ctx context.Context) error { return s.releaseAbandoned(ctx, tokens) })
		if failed {
			l.sweepLater(orphan{s, tokens, expires})
		}
		if len(again) > 0 {
			time.AfterFunc(maxRequestDelay, func() {
				if l.closing.Err() == nil {
					s.releaseLater(ctx, releaseOnce, again...)
				}
			})
		}
		l.mu.Lock()
		if failed && l.closing.Err() != nil {
			return false
		}
		if failed { // drop the backlog, so that tokens do not pile up in an outage
			c.tokens, c.again = firstBatch(c.tokens), firstBatch(c.again)
		}
	}
	return true
}

// firstBatch returns the tokens for one request, as a copy that does not keep the others alive.
func firstBatch(tokens []any) []any { return slices.Clone(tokens[:min(len(tokens), maxCleanupTokens)]) }

// tryCleanup calls undo a few times, even if ctx is done. It logs a failure, and reports success.
func (s *lockSpec) tryCleanup(ctx context.Context, op string, undo func(context.Context) error) bool {
	err := rediscall.Cleanup(ctx, undo)
	if err != nil {
		s.locker.warn(ctx, cleanupFailed, s.failed(op, err))
	}
	return err == nil
}
