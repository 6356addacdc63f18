package rediscall

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

const (
	maxAttempts  = 4
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = 500 * time.Millisecond

	// moveTime is how long a call waits for a slot that is moving to another server.
	moveTime    = 3 * time.Second
	moveBackoff = 50 * time.Millisecond
)

// A retryPolicy says after which errors an attempt runs again.
type retryPolicy int

const (
	idempotent retryPolicy = iota // after any transient error
	atMostOnce                    // only after an error which proves that Redis has not executed it
)

// retry runs attempt until it succeeds, fails permanently, runs out of attempts, or ctx is done.
func retry[T any](
	ctx context.Context, c *Client, key string, policy retryPolicy, attempt func(context.Context) (T, error),
) (T, error) {
	var none T
	if err := ctx.Err(); err != nil {
		return none, unsentError{err}
	}
	retries := schedule{client: c.Redis, key: key, backoff: firstBackoff}
	var cause error // error of the previous attempt
	sent := false   // whether Redis may have executed an attempt
	for {
		value, err := attempt(ctx)
		if err == nil || err == redis.Nil {
			return value, err
		}
		transient, unsent := isTransient(err), IsUnsent(err)
		switch {
		case IsServerError(err) && !transient:
			return value, err
		case isContextError(err):
			return none, cmp.Or(cause, error(unsentError{err}))
		case policy == atMostOnce && !transient && !unsent:
			if isDisconnect(err) {
				c.discardDeadConns(ctx, key)
			}
			return none, unknownError{err}
		case sent && unsent:
			err = retriedError{err}
		case !transient && !unsent:
			sent = true
		}
		if errors.Is(err, redis.ErrClosed) || IsSimulated(err) || !retries.wait(ctx, err) {
			return none, err
		}
		cause = err
	}
}

// discardDeadConns tries the idle connections to the server of key until one works. Otherwise each
// dead one would cost another call that cannot be retried.
func (c *Client) discardDeadConns(ctx context.Context, key string) {
	server, idle := topology.IdleConns(ctx, c.Redis, key)
	probe := topology.Hello(server) // preferred, because a trace does not show it as a failure
	if probe == nil {
		probe = topology.NoOp()
	}
	for range idle {
		if !isDisconnect(server.Process(ctx, noRetry{redis.NewCmd(ctx, probe...)})) {
			return
		}
	}
}

// A schedule spaces and limits the attempts of one call.
type schedule struct {
	client topology.Client
	key    string

	failures    int
	backoff     time.Duration
	movingSince time.Time // time of the first refusal because the slot is moving
	disconnects int
	idleConns   int // size of the idle pool at the first disconnect
}

// wait pauses after an attempt that failed with err, and reports whether to make another.
func (s *schedule) wait(ctx context.Context, err error) bool {
	discarded := (isDisconnect(err) && !IsUnsent(err)) || redis.IsReadOnlyError(err) // go-redis has closed the connection
	if discarded && s.poolMayBeDead(ctx) {
		return ctx.Err() == nil
	}
	s.failures++
	if s.slotIsMoving(err) {
		if s.movingSince.IsZero() {
			s.movingSince = time.Now()
		}
		return time.Since(s.movingSince) <= moveTime && Sleep(ctx, moveBackoff+rand.N(moveBackoff))
	}
	pause := s.backoff + rand.N(s.backoff)
	s.backoff = min(s.backoff*4, maxBackoff)
	return s.failures < maxAttempts && Sleep(ctx, pause)
}

// poolMayBeDead counts a disconnect, and reports whether more dead connections may follow. Idle
// connections die together: the server closes them, which under TLS shows only when each is used, or
// they all lead to a primary that has been demoted. Such attempts say nothing about the server's health,
// so they need no pause and do not count as failures.
func (s *schedule) poolMayBeDead(ctx context.Context) bool {
	if s.disconnects == 0 {
		_, s.idleConns = topology.IdleConns(ctx, s.client, s.key)
	}
	s.disconnects++
	return s.disconnects <= s.idleConns
}

// slotIsMoving is isMoving, except that a plain client would get MOVED forever.
func (s *schedule) slotIsMoving(err error) bool {
	if _, moved := redis.IsMovedError(err); moved {
		return !topology.IsSingle(s.client) && !topology.IsRing(s.client)
	}
	return isMoving(err)
}
