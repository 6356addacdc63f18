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
		return // a Ring would subscribe on one server only, so its waiters poll faster instead
	}
	l.run(func() {
		subscription := l.client.Redis.Subscribe(ctx, l.channels.(string)+l.shortID())
		defer subscription.Close() // closing the client ends the loop, but not go-redis's health check
		defer context.AfterFunc(ctx, func() { _ = subscription.Close() })()
		for received := range subscription.ChannelWithSubscriptions() { // it reconnects if necessary
			switch m := received.(type) {
			case *redis.Subscription:
				l.resync(ctx)
			case *redis.Message:
				l.handleMessage(m.Payload)
			}
		}
	})
}

// resync makes all queues poll and renews all leases, because messages may have been lost before the
// subscription.
func (l *Locker) resync(listening context.Context) {
	l.mu.Lock()
	if listening.Err() != nil {
		l.mu.Unlock()
		return
	}
	l.subscribed.Store(true)
	for _, q := range l.queues {
		q.pollNow()
	}
	acquisitions := slices.Collect(maps.Values(l.acquisitions))
	l.mu.Unlock()
	for _, a := range acquisitions {
		if a.currentPhase().isLeased() {
			l.renewSoon(a)
		}
	}
}

// byTokenSuffix follows the key in a message "lost" that Mutex.Release or Mutex.Adopt has caused. It is no
// new word, because earlier releases must still understand the message.
const byTokenSuffix = " by token"

// workDoneWord is the word of the message that the work of a Once is done. It asks waiters to send a poll.
const workDoneWord = "poll"

// handleMessage applies a message from a script. A message consists of a word, a token of this Locker and
// a lock key. The words are:
//
//	17    the lock was handed to the token, whose latest poll in Redis is number 17
//	lost  the lock was taken away from the token
//	held  the token holds the lock, and others are waiting
//	poll  the work of a Once is done, so its waiters should poll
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
	l.lastMessage, l.fallbackUntil = time.Now(), time.Time{}
	if w := l.waiters[token]; w != nil {
		w.handleMessage(word)
		l.mu.Unlock()
		return
	}
	a := l.acquisitions[token]
	if a == nil && word == "held" && l.idle != nil { // late requests are still arriving
		l.idle.Reset(idleTimeout)
	}
	l.mu.Unlock()
	switch {
	case a != nil && word == "lost" && key == a.spec.key()+byTokenSuffix:
		a.lose(lossByToken)
	case a != nil && word == "lost":
		a.lose(lossForced)
	case a == nil && word != "lost" && word != workDoneWord: // the token holds a lock that no caller wants
		s := &lockSpec{locker: l, ttl: l.opts.TTL}
		s.setKeys(l.opts.Prefix, strings.TrimPrefix(key, l.opts.Prefix))
		s.releaseLater(l.closing, releaseOnce, rediscall.Secret(token))
	}
}

// handleMessage applies a message for a token that is still waiting.
func (w *waiter) handleMessage(word string) {
	switch word {
	case "lost":
		w.lost = time.Now()
		w.queue.pollNow()
	case workDoneWord:
		w.queue.pollNow()
	case strconv.Itoa(w.lastPollNumber): // after a message for an older poll, the reply to the latest one decides
		w.accept(w.polled)
	}
}
