// Package clock estimates the time of a Redis server, so that a caller can choose the current day
// or minute without a round trip.
package clock

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/internal/topology"
)

const (
	// lifetime is how long an estimate is used. By then, two clocks can have drifted apart by some
	// milliseconds.
	lifetime = time.Minute

	// If Redis has not replied, or the error of an estimate may exceed goodError, the Clock asks again
	// after firstPause. A distant server never gives a better estimate, so the pauses grow by the factor
	// pauseGrowth, up to lifetime.
	goodError   = 5 * time.Millisecond
	firstPause  = time.Second
	pauseGrowth = 4

	// While there is an old estimate, a caller waits for a new one for refreshTime, plus the round
	// trips that a command may need on a new connection with TLS.
	refreshTime    = 100 * time.Millisecond
	handshakeTrips = 8
)

var timeScript = script.New("return redis.call('TIME') -- KEYS[1] selects the server")

// A Clock estimates the time of the Redis servers behind a client. It is safe for concurrent use.
type Clock struct {
	client *rediscall.Client

	failures logging.Throttle

	mu        sync.Mutex
	current   estimate
	refresh   time.Time     // when Redis is asked again
	pause     time.Duration // pause after the next request, unless that gives a good estimate
	roundTrip time.Duration // duration of the latest request
}

// An estimate pairs a local time with Redis's time at the same moment.
type estimate struct {
	local, server time.Time
	wall          time.Time // local without the monotonic clock
	maxError      time.Duration
}

// isValid reports whether the estimate exists, and the wall clock and the monotonic clock agree on its
// age. They disagree if the wall clock was set, or if the machine was suspended, which stops the other.
func (e estimate) isValid(now time.Time) bool {
	return !e.local.IsZero() && (now.Round(0).Sub(e.wall)-now.Sub(e.local)).Abs() < lifetime
}

func (e estimate) at(local time.Time) time.Time { return e.server.Add(local.Sub(e.local)) }

// New returns a Clock. It does not contact Redis.
func New(client *rediscall.Client) *Clock { return &Clock{client: client, pause: firstPause} }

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
	old, roundTrip := c.current, c.roundTrip
	isKnown, isStale := old.isValid(now), hasPassed(c.refresh, now)
	if isKnown && isStale {
		c.postpone(now) // Other callers use the old estimate while this one asks.
	}
	c.mu.Unlock()
	switch {
	case !isKnown:
		if err := c.update(ctx, key); err != nil {
			return time.Time{}, err
		}
	case isStale:
		c.tryUpdate(ctx, key, refreshTime+handshakeTrips*roundTrip)
	default:
		return old.at(now), nil
	}
	now, _ = c.Estimate()
	return now, nil
}

// postpone schedules the next request, in case the one at the given time gives no good estimate. The
// caller holds c.mu.
func (c *Clock) postpone(now time.Time) {
	c.refresh, c.pause = now.Add(c.pause), min(pauseGrowth*c.pause, lifetime)
}

// tryUpdate waits for an update for at most the given time, because the server that it asks may hang
// while the server of the caller's own command is healthy.
//
// go-redis closes the connection of a command whose deadline passes, so the request has only the
// deadline of the client. It is canceled when the caller returns, which ends its retries but still
// accepts a reply in flight.
func (c *Clock) tryUpdate(ctx context.Context, key string, maxWait time.Duration) {
	if end, ok := ctx.Deadline(); ok {
		maxWait = min(maxWait, time.Until(end)/2) // The caller's own command is still to come.
	}
	request, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var callerCanceled atomic.Bool // whether the caller has ended the request early, which is not a failure of Redis
	go func() {
		defer cancel()
		err := c.update(request, key)
		if err == nil || callerCanceled.Load() || errors.Is(err, redis.ErrClosed) {
			return
		}
		c.failures.Log(request, slog.LevelWarn, "redispatterns: could not read the time of Redis; using the last estimate", "err", err)
	}()
	select {
	case <-request.Done():
	case <-ctx.Done():
		callerCanceled.Store(true)
	case <-time.After(maxWait):
		if !topology.ObeysDeadlines(c.client.Redis) {
			// Such a client drops a late reply, so only a longer wait can follow a server that has moved away.
			c.mu.Lock()
			defer c.mu.Unlock()
			c.roundTrip = max(c.roundTrip, refreshTime)
		}
	}
}

// update replaces the estimate by a new one from the server that has the key.
func (c *Clock) update(ctx context.Context, key string) error {
	e, err := c.measure(ctx, key)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.roundTrip = 2 * e.maxError
	old := c.current
	isKnown := old.isValid(e.local)
	if isKnown && old.maxError < e.maxError && old.at(e.local).Sub(e.server).Abs() <= e.maxError {
		e.server, e.maxError = old.at(e.local), old.maxError // A slow reply confirms the old estimate.
	}
	c.current = e
	switch {
	case e.maxError <= goodError:
		c.refresh, c.pause = e.local.Add(lifetime), firstPause
	case !isKnown: // The first request often waits for a connection and for the script.
		c.pause = firstPause
		c.postpone(time.Now())
	}
	return nil
}

// measure asks Redis for the time. Redis read its clock at some time between the request and the reply.
func (c *Clock) measure(ctx context.Context, key string) (estimate, error) {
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

// hasPassed reports whether t is due. It also checks the wall clock, because the monotonic clock stops
// while a machine is suspended. A t that lies implausibly far ahead means that the wall clock was set back.
func hasPassed(t, now time.Time) bool {
	wall := t.Round(0).Sub(now.Round(0))
	return !now.Before(t) || wall <= 0 || wall > 2*lifetime
}
