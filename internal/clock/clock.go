// Package clock estimates the time of a Redis server, so that a caller can choose the current day
// or minute without a round trip.
package clock

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
)

const (
	// lifetime is how long an estimate is used. By then, two clocks can have drifted apart by some
	// milliseconds.
	lifetime = time.Minute

	// An estimate whose error can be larger than this is only used for a second.
	goodError = 5 * time.Millisecond

	// refreshTime is how long a caller waits for a new estimate while there is an old one.
	refreshTime = 100 * time.Millisecond
)

var timeScript = script.New("return redis.call('TIME') -- KEYS[1] selects the server")

// A Clock estimates the time of the Redis servers behind a client. It is safe for concurrent use.
type Clock struct {
	client *rediscall.Client

	mu      sync.Mutex
	current estimate
	refresh time.Time // when current is too old
}

// An estimate is the time of Redis at a local time.
type estimate struct {
	local, server time.Time
	wall          time.Time // local without the monotonic clock
	maxError      time.Duration
}

// isValid reports whether the two clocks of this machine agree how old the estimate is. They do not if
// the machine was suspended, since the monotonic clock stops then, or if the wall clock was set.
func (e estimate) isValid(now time.Time) bool {
	return !e.local.IsZero() && (now.Round(0).Sub(e.wall)-now.Sub(e.local)).Abs() < lifetime
}

func (e estimate) at(local time.Time) time.Time { return e.server.Add(local.Sub(e.local)) }

// New returns a Clock. It does not contact Redis.
func New(client *rediscall.Client) *Clock { return &Clock{client: client} }

// Estimate returns the estimated time of Redis without asking it. It reports false if there is no
// estimate. If there is one, Now returns no error.
func (c *Clock) Estimate() (time.Time, bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current.at(now), c.current.isValid(now)
}

// Now returns the time of Redis. About once a minute it asks the server that has the given key. If
// that fails, it continues with the old estimate. It returns an error if there is none.
func (c *Clock) Now(ctx context.Context, key string) (time.Time, error) {
	now := time.Now()
	c.mu.Lock()
	old := c.current
	isKnown, isStale := old.isValid(now), hasPassed(c.refresh, now)
	if isKnown && isStale {
		c.refresh = now.Add(time.Second) // other callers use the old estimate while this one asks
	}
	c.mu.Unlock()
	if isKnown && !isStale {
		return old.at(now), nil
	}
	if isKnown {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, refreshTime)
		defer cancel()
	}
	e, err := c.ask(ctx, key)
	if err != nil {
		if isKnown {
			return old.at(time.Now()), nil
		}
		return time.Time{}, err
	}
	if isKnown && old.maxError < e.maxError && old.at(e.local).Sub(e.server).Abs() <= e.maxError {
		e.server, e.maxError = old.at(e.local), old.maxError // a slow reply that confirms the old estimate
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current, c.refresh = e, e.local.Add(lifetime)
	if e.maxError > goodError {
		c.refresh = e.local.Add(time.Second)
	}
	return e.at(time.Now()), nil
}

// ask asks Redis for the time. Redis read its clock at some time between the request and the reply.
func (c *Clock) ask(ctx context.Context, key string) (estimate, error) {
	sent := time.Now()
	reply, err := timeScript.Strings(ctx, c.client, 2, script.Keys{key})
	if err != nil {
		return estimate{}, err
	}
	half := time.Since(sent) / 2
	local := sent.Add(half)
	seconds, _ := strconv.ParseInt(reply[0], 10, 64)
	micros, _ := strconv.ParseInt(reply[1], 10, 64)
	return estimate{local: local, wall: local.Round(0), server: time.Unix(seconds, micros*1000), maxError: half}, nil
}

// hasPassed also checks the wall clock, because the monotonic clock stops while a machine is
// suspended.
func hasPassed(t, now time.Time) bool {
	wall := t.Round(0).Sub(now.Round(0))
	return !now.Before(t) || wall <= 0 || wall > 2*lifetime
}
