package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
)

// Result is like Do, but gives every caller the bytes that the first successful call of
// fn returned. They are stored atomically with the record that the work is done. If Do
// did the work, or Redis has evicted the result, the result is empty.
//
// Result can replay the response to an idempotency key, or prevent a cache stampede.
//
// Unlike singleflight, Result does not share an error. If fn fails, the waiting callers call
// it one after another. So give ctx a deadline, and return an expected answer such as "not
// found" as a result, not as an error.
//
// A result above 1 MiB is not stored: the work counts as done, and every caller gets an
// error. If fn succeeds but Redis fails or another process has taken over ([ErrLost]), other
// callers may get a different result. Result then returns an error, and called is true.
func (o *Once) Result(
	ctx context.Context, id string, fn func(context.Context) ([]byte, error),
) (result []byte, called bool, err error) {
	s, err := o.spec(id)
	if err != nil {
		return nil, false, &opError{"result of", o.name, err}
	}
	if fn == nil {
		return nil, false, errNil
	}
	lease, first, err := s.acquireOrRead(ctx)
	called = lease != nil
	if called {
		var unrecorded error // kept apart, because during would add ErrLost to it if the lease expired in the outage
		err = lease.during(ctx, func(ctx context.Context, _ *Lease) error {
			own, err := fn(ctx)
			if err != nil {
				return err
			}
			first, unrecorded = lease.impl.(*acquisition).complete(o.keep, newOutcome(own))
			return nil
		})
		err = cmp.Or(err, unrecorded)
	}
	if err != nil {
		return nil, called, err
	}
	result, err = first.result()
	if err != nil {
		return nil, called, s.failed("result of", err)
	}
	return result, called, nil
}

// acquireOrRead returns the lease under which the caller is to do the work, or the outcome of the work.
func (s *lockSpec) acquireOrRead(ctx context.Context) (*Lease, outcome, error) {
	for {
		lease, err := s.acquire(ctx, waitIfHeld)
		if !errors.Is(err, errDone) {
			return lease, "", err
		}
		first, done, err := s.result(ctx)
		if err != nil {
			return nil, "", s.failed("result of", err)
		}
		if done { // otherwise the record has just expired or been forgotten
			return nil, first, nil
		}
	}
}

// maxResult is the maximum length of a result, in bytes.
const maxResult = 1 << 20

// An outcome is a result as Redis stores it: "=" and its bytes, or "!" and its length if it is too
// large. So "=order 7" is the result "order 7", and "!2097152" stands for one of 2 MiB. An empty
// outcome stands for no bytes and needs no key.
type outcome string

func newOutcome(result []byte) outcome {
	switch {
	case len(result) == 0:
		return ""
	case len(result) > maxResult:
		return outcome("!" + strconv.Itoa(len(result)))
	}
	return "=" + outcome(result)
}

func (o outcome) result() ([]byte, error) {
	if o == "" {
		return nil, nil
	}
	if o[0] == '=' {
		return []byte(o[1:]), nil
	}
	if size, err := strconv.Atoi(string(o[1:])); o[0] == '!' && err == nil {
		return nil, fmt.Errorf("the work is done, but its result has %d bytes, must have at most %d (1 MiB)", size, maxResult)
	}
	return nil, errors.New("the stored result is malformed")
}
