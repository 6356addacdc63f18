package ratelimit

import (
	"maps"
	"sync"
	"time"
)

// A local counts events in this process while Redis is unavailable: a token bucket as a bucket, a
// calendar limit by its window, and everything else as a sliding counter.
type local struct {
	rules []Rule
	began time.Time

	mu     sync.Mutex
	keys   map[string]tallies
	blocks map[string]time.Time // when the blocks end that Redis has reported
}

// tallies has the usage of a key for each rule and period, as sibling keys do in Redis.
type tallies map[tallyID]tally

type tallyID struct {
	rule     int
	per      time.Duration
	schedule string
}

func idOf(rule int, limit Limit) tallyID { return tallyID{rule, limit.Per, limit.Schedule} }

// maxLocal is how many keys are counted at once. They take some megabytes.
const maxLocal = 10_000

func newLocal(rules []Rule) *local {
	return &local{rules: rules, began: time.Now(), keys: map[string]tallies{}, blocks: map[string]time.Time{}}
}

// decide counts the events of a request if they are allowed within its maxWait.
func (l *local) decide(req request) decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	if req.nearOnly {
		req.maxWait = min(req.maxWait, shortReach)
	}
	now, used := l.now(), l.keys[req.key]
	canReserve := used.upgrade(req, now)
	d := l.decision(req, used, now)
	if left := time.Until(l.blocks[req.key]); left > 0 {
		return d.blocked(left)
	}
	if req.purpose == peeking || d.wait > req.maxWait || !canReserve {
		return d
	}
	if used == nil {
		used = tallies{}
		putBounded(l.keys, req.key, used)
	}
	wait, record := d.wait, record{at: now + d.wait.Microseconds()}
	if wait > 0 {
		record.before = maps.Clone(used)
	}
	for i, limit := range req.limits {
		if limit.counts() {
			used[idOf(i, limit)] = l.tally(used, i, limit).add(limit, req.n, now, record.at)
		}
	}
	if wait > 0 {
		record.after = maps.Clone(used)
	}
	d = l.decision(req, used, record.at)
	for i := range d.rules {
		d.rules[i].RetryAfter = 0
	}
	d.wait, d.counted, d.record = wait, true, record
	return d
}

// upgrade moves the buckets that deny a request to its limits, where those are higher. It reports
// false if one of them has to stay at its recorded rate.
func (used tallies) upgrade(req request, now int64) bool {
	all := true
	for i, limit := range req.limits {
		b, ok := used[idOf(i, limit)].(bucketTally)
		switch {
		case !ok || !limit.counts() || b.limit == limit || b.until(limit, req.n, now) == 0:
		case limit.Events >= b.limit.Events && !b.isRelieved(limit):
			used[idOf(i, limit)] = b.add(limit, 0, now, now)
		default:
			all = false
		}
	}
	return all
}

// decision returns the decision about a request of a key that has used so much.
func (l *local) decision(req request, used tallies, now int64) decision {
	all := make([]RuleResult, len(req.limits))
	for i, limit := range req.limits {
		if limit.counts() {
			all[i] = l.tally(used, i, limit).result(limit, req.n, now)
		}
	}
	return combine(l.rules, req.limits, all)
}

// tally returns the usage of a rule, which may be empty.
func (l *local) tally(used tallies, rule int, limit Limit) tally {
	if t := used[idOf(rule, limit)]; t != nil {
		return t
	}
	if l.rules[rule].isBucket(limit) {
		return bucketTally{limit: limit}
	}
	return counterTally{}
}

// correct changes the cost of an event. Of canceled reservations it gives back only the last, so that
// waiters keep their order.
func (l *local) correct(c correction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	used, now := l.keys[c.key], l.now()
	for i, limit := range c.limits {
		switch id := idOf(i, limit); {
		case !limit.counts() || used[id] == nil:
		case c.canceled && used[id] == c.record.after[id]:
			used[id] = c.record.before[id]
		case !c.canceled || limit.isCalendar():
			used[id] = used[id].correct(limit, c.to-c.cost, now, c.record.at)
		}
	}
}

// noteBlock remembers how long a key remains blocked, so that an outage does not lift the block.
func (l *local) noteBlock(key string, left time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.blocks, key)
	if left > 0 {
		putBounded(l.blocks, key, time.Now().Add(left))
	}
}

func (l *local) forget(key string) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.keys, key)
		delete(l.blocks, key)
	}
}

// now returns the time, which never goes backwards.
func (l *local) now() int64 { return l.began.UnixMicro() + time.Since(l.began).Microseconds() }

// putBounded adds a new key, and evicts a random one if the map is full.
func putBounded[V any](m map[string]V, key string, value V) {
	if len(m) >= maxLocal {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[key] = value
}
