package lock

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// listen subscribes to the channel of this Locker, unless that has been done. The caller holds
// l.mu.
func (l *Locker) listen() {
	if l.stopListening != nil {
		return
	}
	ctx, stop := context.WithCancel(l.closing)
	l.stopListening = stop
	if topology.IsRing(l.client.Redis) {
		return // it would subscribe on one server only, and so its waiters poll more often
	}
	l.run(func() {
		subscription := l.client.Redis.Subscribe(ctx, l.channels.(string)+l.shortID())
		defer subscription.Close() // closing the client ends the loop, but not go-redis's health check
		defer context.AfterFunc(ctx, func() { _ = subscription.Close() })()
		for received := range subscription.ChannelWithSubscriptions() { // it reconnects if necessary
			switch m := received.(type) {
			case *redis.Subscription:
				l.catchUp(ctx)
			case *redis.Message:
				l.handleMessage(m.Payload)
			}
		}
	})
}

// catchUp makes all queues poll and renews all leases, because messages may have been lost before the
// subscription.
func (l *Locker) catchUp(listening context.Context) {
	l.mu.Lock()
	if listening.Err() != nil {
		l.mu.Unlock()
		return
	}
	l.subscribed = true
	for _, q := range l.queues {
		q.pollAt(time.Time{})
		q.next()
	}
	acquisitions := slices.Collect(maps.Values(l.acquisitions))
	l.mu.Unlock()
	for _, a := range acquisitions {
		if a.currentPhase().isLeased() {
			l.renewSoon(a)
		}
	}
}

// handleMessage applies a message of the scripts. It has a word, a token of this Locker and a lock key:
//
//	17    the token has acquired the lock, as asked by poll 17
//	lost  the lock was taken away from the token
//	held  others wait, and the token holds the lock
//	poll  the work under the lock is done, so all waiters should poll
func (l *Locker) handleMessage(message string) {
	parts := strings.SplitN(message, " ", 3)
	if len(parts) != 3 || !strings.HasPrefix(parts[1], l.shortID()) || !strings.HasPrefix(parts[2], l.opts.Prefix) {
		return
	}
	word, token, key := parts[0], parts[1], parts[2]
	l.mu.Lock()
	if l.closing.Err() != nil { // acquisitions is empty, though the locks are still held
		l.mu.Unlock()
		return
	}
	a, q := l.acquisitions[token], l.queues[key]
	if a == nil && word == "held" && l.idle != nil { // late requests are still arriving
		l.idle.Reset(idleTime)
	}
	waits := a != nil && a.waiter != nil && q != nil
	if waits {
		if word == "lost" {
			a.waiter.lost = time.Now()
		}
		if word == "lost" || word == "poll" {
			q.pollAt(time.Time{})
			q.next()
		} else if n, err := strconv.Atoi(word); err == nil && n == a.waiter.poll {
			// Only the latest poll counts. If one is under way, its reply tells who holds the lock.
			q.accept(a.waiter, a.waiter.polled)
		}
	}
	l.mu.Unlock()
	switch {
	case word == "lost" && a != nil && !waits:
		a.lose("it was taken away")
	case word != "lost" && word != "poll" && a == nil: // a request was late, and no caller wants the lock any more
		s := &lockSpec{locker: l, ttl: l.opts.TTL}
		s.setKeys(l.opts.Prefix, strings.TrimPrefix(key, l.opts.Prefix))
		s.releaseLater(l.closing, false, rediscall.Secret(token))
	}
}
