package lock

import (
	"context"
	"errors"
)

// errNoFence is returned by Fence for any lease other than that of a mutex.
var errNoFence = errors.New("lock: only the lease of a mutex has a fence")

// Fence returns a fencing token: a number above that of every earlier lease of the mutex.
// Send it with each write, and let the database reject numbers lower than the highest
// it has seen.
//
// The first call contacts Redis, and returns [ErrLost] if the lease was lost. Later calls
// return the same number. Fence returns an error for the leases of readers, semaphores,
// [All] and [Majority], which have no fencing token.
func (l *Lease) Fence(ctx context.Context) (int64, error) {
	if l.isZero() {
		return 0, ErrLost
	}
	return l.impl.fence(ctx)
}

func (a *acquisition) fence(ctx context.Context) (int64, error) {
	if a.spec.kind != mutex {
		return 0, errNoFence
	}
	a.mu.Lock()
	fence := a.fenceToken
	a.mu.Unlock()
	if fence > 0 {
		return fence, nil
	}
	if !a.held() {
		return 0, a.spec.failed("fence", a.notHeldError())
	}
	fence, err := a.spec.fence(ctx, &a.secret)
	if err != nil {
		return 0, a.spec.failed("fence", err)
	}
	if fence == 0 {
		a.lose(lossMissing)
		return 0, a.spec.failed("fence", a.notHeldError())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.fenceToken == 0 { // otherwise a concurrent call was first, and all must agree
		a.fenceToken = fence
	}
	return a.fenceToken, nil
}
