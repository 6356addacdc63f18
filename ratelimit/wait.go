package ratelimit

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// horizon is how far ahead events are counted for callers of Wait. If their process dies, and
// sometimes if they are canceled, the events remain counted for that time. Callers with a longer
// wait ask again.
const horizon = time.Minute

// longestPause is after how long a caller with a longer wait looks whether the key was reset or has
// got a higher limit.
const longestPause = 30 * time.Second

// Wait blocks until one event is allowed, and counts it. Callers are served in order. As
// soon as it is clear that the event will not be allowed before ctx is done, Wait returns
// ErrLimited.
func (l *Limiter) Wait(ctx context.Context, key string) (Result, error) { return l.WaitN(ctx, key, 1) }

// WaitN is like Wait for an event that costs n.
func (l *Limiter) WaitN(ctx context.Context, key string, n int) (Result, error) {
	r, err := l.wait(ctx, key, n)
	return r, wrap("wait", key, err)
}

func (l *Limiter) wait(ctx context.Context, key string, n int) (Result, error) {
	r, err := l.reserve(ctx, key, n)
	reserved := time.Now()
	if err != nil || r.wait == 0 || rediscall.Sleep(ctx, r.wait) || time.Since(reserved) >= r.wait { // the event and the deadline may coincide
		return r, err
	}
	_ = r.Refund(ctx)
	return Result{}, ctx.Err()
}

// reserve counts n events for the time at which they are allowed. It returns when that is near.
func (l *Limiter) reserve(ctx context.Context, key string, n int) (Result, error) {
	inQueue := false
	for {
		asked, left := time.Now(), time.Duration(math.MaxInt64)
		if deadline, ok := ctx.Deadline(); ok {
			left = max(deadline.Sub(asked), 0)
		}
		patience := min(left, horizon)
		if !inQueue && l != nil && l.queue.has(key) {
			patience = peek // the others are first
		}
		r, err := l.ask(ctx, key, n, patience)
		if r.cause != nil && l.opts.OnFailure == FailClosed {
			r, err = Result{}, r.cause // it was denied only because Redis is unavailable
		}
		switch {
		case err != nil || r.Allowed && patience != peek:
			return r, err
		case r.RetryAfter > left || r.RetryAfter == Never:
			return r, ErrLimited
		}
		if !inQueue {
			leave, err := l.queue.join(ctx, key)
			if err != nil {
				return Result{}, err
			}
			defer leave()
			inQueue = true
		}
		if !l.sleepUntil(ctx, asked.Add(r.RetryAfter-horizon/2), key, n) {
			return Result{}, ctx.Err()
		}
	}
}

// sleepUntil waits until due, or until it is clear that n events are allowed earlier. It reports
// whether ctx is still valid then.
func (l *Limiter) sleepUntil(ctx context.Context, due time.Time, key string, n int) bool {
	for time.Until(due) > longestPause {
		if !rediscall.Sleep(ctx, longestPause) {
			return false
		}
		r, err := l.ask(ctx, key, n, peek)
		if err != nil || r.Source == FromFailurePolicy {
			continue // an outage now does not matter
		}
		if sooner := time.Now().Add(r.RetryAfter - horizon/2); sooner.Before(due) {
			due = sooner
		}
	}
	return rediscall.Sleep(ctx, time.Until(due))
}

// A queue holds the callers in this process whose events are too far ahead to be counted, in order
// of arrival. Each asks Redis before it joins the queue, and again when it is the first for its key.
type queue struct {
	mu    sync.Mutex
	turns map[string][]chan struct{} // of the callers for each key; that of the first is closed
}

func (q *queue) has(key string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.turns[key]) > 0
}

// join returns when the caller is the first for the key. Then the caller must call leave.
func (q *queue) join(ctx context.Context, key string) (leave func(), err error) {
	turn := make(chan struct{})
	q.mu.Lock()
	if q.turns == nil {
		q.turns = map[string][]chan struct{}{}
	}
	q.turns[key] = append(q.turns[key], turn)
	if len(q.turns[key]) == 1 {
		close(turn)
	}
	q.mu.Unlock()
	leave = func() { q.leave(key, turn) }
	select {
	case <-turn:
		return leave, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}

func (q *queue) leave(key string, turn chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.turns[key], turn)
	q.turns[key] = slices.Delete(q.turns[key], i, i+1)
	switch {
	case len(q.turns[key]) == 0:
		delete(q.turns, key)
	case i == 0:
		close(q.turns[key][0])
	}
}
