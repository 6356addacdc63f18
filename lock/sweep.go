package lock

import (
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

const (
	maxOrphans    = 10_000 // locks of one server that can wait for a sweep
	sweepInterval = 3 * time.Second
)

// An orphan is a lock that no caller wants and that could not be released. The message "held" frees
// such a lock only while the Locker is subscribed, and an outage can last longer than that.
type orphan struct {
	spec    *lockSpec
	tokens  []any
	expires time.Time
}

// sweepLater keeps trying to release an orphan until it expires.
func (l *Locker) sweepLater(o orphan) {
	server := l.serverOf(o.spec)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(server.orphans) >= maxOrphans || time.Until(o.expires) <= sweepInterval {
		return
	}
	server.orphans = append(server.orphans, o)
	if server.sweeping {
		return
	}
	server.sweeping = true
	l.sweeps++
	time.AfterFunc(sweepInterval, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.run(func() { l.sweep(server) })
	})
}

// sweep tries once to release the orphans of a server, and schedules another sweep for those that remain.
func (l *Locker) sweep(server *serverState) {
	l.mu.Lock()
	orphans := server.orphans
	server.orphans = nil
	l.mu.Unlock()
	silent := false
	orphans = slices.DeleteFunc(orphans, func(o orphan) bool {
		if silent {
			return false
		}
		err := o.spec.releaseAbandoned(l.closing, o.tokens)
		if err == nil || errors.Is(err, redis.ErrClosed) || redis.HasErrorPrefix(err, "WRONGTYPE") {
			return true
		}
		silent = !rediscall.IsServerError(err)
		return false
	})
	l.mu.Lock()
	orphans = append(orphans, server.orphans...)
	server.orphans, server.sweeping = nil, false
	l.sweeps--
	l.mu.Unlock()
	for _, o := range orphans {
		l.sweepLater(o) // looks up the server again, which a failover may have replaced
	}
}
