package memredis

import (
	"time"

	"github.com/alicebob/miniredis/v2"
)

// An expiry makes the keys of a miniredis expire exactly, at a cost that does not grow with their
// number. It is not safe for concurrent use.
//
// miniredis stores a TTL as a duration that does not count down. It can only subtract time from all keys
// at once, and sorts them to do so. Here every stored TTL counts from one epoch instead: a key that
// gets 10 s of life 60 s after the epoch is stored with 70 s. A command that uses a TTL runs between
// open, which makes that TTL count from now, and settle, which converts it back.
type expiry struct {
	mini      *miniredis.Miniredis
	epoch     time.Time           // time from which stored TTLs count
	now       time.Time           // current time; constant during a command, and never decreasing
	opened    map[string]struct{} // keys whose TTLs count from now
	deadlines deadlines           // expiry times, possibly of keys that have since been deleted or made persistent
}

func newExpiry(mini *miniredis.Miniredis) expiry {
	now := wallClock()
	return expiry{mini: mini, epoch: now, now: now, opened: make(map[string]struct{})}
}

// wallClock returns the time without its monotonic reading, so that TTLs agree with TIME and EXPIREAT.
func wallClock() time.Time { return time.Now().Round(0) }

// lag returns by how much a stored TTL exceeds the true one.
func (e *expiry) lag() time.Duration { return e.now.Sub(e.epoch) }

// advance moves the clock to the present, and deletes the keys that have expired.
func (e *expiry) advance() {
	if now := wallClock(); now.After(e.now) {
		e.now = now
	}
	e.mini.SetTime(e.now)
	for {
		key, ok := e.deadlines.popDue(e.now)
		if !ok {
			return
		}
		if stored := e.mini.TTL(key); stored != 0 && stored <= e.lag() { // 0 means no TTL
			e.mini.Del(key)
		}
	}
}

// open makes the TTLs of keys count from now. Without lag, it does not call miniredis.
func (e *expiry) open(keys []string) {
	for _, key := range keys {
		if _, ok := e.opened[key]; ok {
			continue
		}
		e.opened[key] = struct{}{}
		if e.lag() == 0 {
			continue
		}
		if stored := e.mini.TTL(key); stored != 0 {
			e.mini.SetTTL(key, stored-e.lag())
		}
	}
}

// settle makes the TTLs of the opened keys count from the epoch again, and notes their deadlines.
func (e *expiry) settle() {
	for key := range e.opened {
		delete(e.opened, key)
		ttl := e.mini.TTL(key)
		if ttl <= 0 {
			e.deadlines.remove(key)
			if ttl < 0 {
				// After SET or GETEX with a time in the past, miniredis keeps a negative TTL, even without a
				// key. It forgets a TTL only together with a key.
				_ = e.mini.Set(key, "")
				e.mini.Del(key)
			}
			continue
		}
		e.deadlines.set(key, e.now.Add(ttl))
		if e.lag() != 0 {
			e.mini.SetTTL(key, max(ttl, ttl+e.lag())) // the sum overflows at 292 years
		}
	}
}

// ageAll subtracts the lag from every TTL, and so moves the epoch to now. It is slow, because miniredis
// sorts all keys.
func (e *expiry) ageAll() {
	if e.lag() != 0 {
		e.mini.FastForward(e.lag())
		e.epoch = e.now
	}
}
