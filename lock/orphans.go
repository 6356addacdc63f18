package lock

import (
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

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
