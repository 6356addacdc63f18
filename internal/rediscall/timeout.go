package rediscall

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"
)

// errTimeLimit is the cause of a context that the timeout of a Client has ended.
var errTimeLimit = errors.New("the call to Redis timed out")

// limit returns ctx with a deadline that is no later than the client's timeout. The caller must call end
// on the second result, which is nil if ctx has such a deadline already.
func (c *Client) limit(ctx context.Context) (context.Context, *lazyDeadline) {
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= c.timeout {
		return ctx, nil
	}
	l := &lazyDeadline{parent: ctx, deadline: time.Now().Add(c.timeout)}
	return l, l
}

// callerEnded reports whether a context returned by limit has ended because its parent has.
func callerEnded(limited context.Context) bool {
	return ContextErr(limited) != nil && context.Cause(limited) != errTimeLimit
}

// maxAbandoned is how many calls to one server may be abandoned and still running. Until one of them ends,
// further calls fail at once.
const maxAbandoned = 100

// abandonGrace is how long a call may take to return after its context is done. go-redis returns at once
// if it is still waiting for a connection, and its error then proves that nothing was sent.
const abandonGrace = 10 * time.Millisecond

// abandonable runs fn in a goroutine and leaves it there if ctx is done before fn returns.
func abandonable[T any](ctx context.Context, abandoned *atomic.Int32, fn func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, unsentError{err}
	}
	if abandoned.Load() >= maxAbandoned {
		return none, errBusy
	}
	var ended atomic.Bool // set by whichever comes first: fn returns, or the caller abandons it
	results := make(chan result, 1)
	go func() {
		value, err := fn()
		results <- result{value, err}
		if ended.Swap(true) {
			abandoned.Add(-1)
		}
	}()
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-results:
		return r.value, r.err
	case <-time.After(abandonGrace):
	}
	abandoned.Add(1)
	if ended.Swap(true) {
		abandoned.Add(-1)
	}
	return none, unknownError{ctx.Err()}
}

// errBusy is returned instead of abandoning yet another call.
var errBusy = unsentError{errors.New("too many calls are waiting for Redis, which does not reply")}

// explain returns err with the reason why the call ended early, if it did. If only the timeout of c has expired, the
// error does not match context.DeadlineExceeded: callers would take that for the end of their own context.
func (c *Client) explain(ctx context.Context, err error) error {
	if IsServerError(err) {
		return err
	}
	switch ended := ContextErr(ctx); {
	case ended != nil && errors.Is(err, ended):
		return err
	case ended != nil:
		return fmt.Errorf("%w: %w", ended, err)
	case errors.Is(err, context.DeadlineExceeded):
		return c.timedOut(err)
	case errors.Is(err, os.ErrDeadlineExceeded) && !IsUnsent(err) && !has[timeoutError](err):
		return fmt.Errorf("no reply from Redis: %w", err)
	}
	return err
}

// timedOut replaces an error that matches context.DeadlineExceeded although the caller's context is alive.
func (c *Client) timedOut(err error) error {
	if isContextError(err) {
		err = unsentError{err}
	}
	switch {
	case isDialError(err):
		return timeoutError{"no connection to Redis: " + err.Error(), err}
	case IsUnsent(err):
		return timeoutError{fmt.Sprintf("no connection to Redis within %v", c.timeout), err}
	}
	return timeoutError{fmt.Sprintf("no reply from Redis within %v", c.timeout), err}
}

// A timeoutError matches everything that its cause matches, except context.DeadlineExceeded.
type timeoutError struct {
	text  string
	cause error
}

func (e timeoutError) Error() string { return e.text }

func (e timeoutError) Is(target error) bool {
	return target != context.DeadlineExceeded && errors.Is(e.cause, target)
}

func (e timeoutError) As(target any) bool { return errors.As(e.cause, target) }

// Sleep waits for d. It returns false if ctx is done by then.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return ContextErr(ctx) == nil
	case <-ctx.Done():
		return false
	}
}

// ContextErr is ctx.Err, but also notices a deadline whose timer has yet to fire.
func ContextErr(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	return ctx.Err()
}
