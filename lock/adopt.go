package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

var errWrongToken = fmt.Errorf("%w: no holder has this token", ErrLost)

// Release releases the mutex if the lease with the given token holds it, whichever process
// has acquired it. That process loses the lease. Release returns ErrLost if the token does
// not hold the mutex. After any other error it is safe to call Release again.
//
// Like Lease.Release, it also works if ctx is done. For a lease of the same Locker it is the
// same as Lease.Release, so Options.Observe sees Released and not Lost.
func (m *Mutex) Release(ctx context.Context, token string) error {
	c, l := &m.claim, m.claim.locker
	if err := c.ready(); err != nil {
		return c.failed("release", err)
	}
	if token == "" {
		return c.failed("release", fmt.Errorf("%w: the token is empty", ErrLost))
	}
	tokens := l.tokensOf(adoption{c.key(), rediscall.Secret(token)})
	l.mu.Lock()
	h := l.holds[token]
	l.mu.Unlock()
	isOwn := h != nil && h.claim.kind == mutex && h.claim.key() == c.key()
	maybeAdopted := len(tokens) > 1 // then Redis may know the lease under another token
	if isOwn && !maybeAdopted && h.held() {
		return h.release(ctx)
	}
	held, err := c.releaseForeign(ctx, tokens)
	switch {
	case err != nil:
		err = c.failed("release", err)
		l.observe(ctx, Event{Kind: Failed, Name: c.name, ID: leaseID(token), Err: err})
		return err
	case !held:
		return c.failed("release", errWrongToken)
	case isOwn: // it need not wait for the message
		h.lose("it was taken away")
	}
	return nil
}

// releaseForeign releases a mutex of which the caller has only tokens, and reports whether one of them
// held it. If ctx ends during the request, the release continues in the background.
func (c *claim) releaseForeign(ctx context.Context, tokens []any) (bool, error) {
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	began := time.Now()
	held, err := c.revoke(ctx, revokeNoRetry, tokens)
	if rediscall.IsUnknown(err) && time.Since(began) < c.locker.callTime/2 {
		// If the second attempt finds nothing, either the first one worked or the token is wrong.
		// Then the outcome remains unknown.
		held, _ = c.revoke(ctx, revokeScript, tokens)
	}
	switch {
	case held || err == nil:
		return held, nil
	case ctx.Err() == nil:
		c.locker.warn(ctx, releaseFailed, c.failed("release", err))
	default:
		c.locker.runEvenIfClosed(func() {
			c.tryCleanup(ctx, "release", func(ctx context.Context) error {
				_, err := c.revoke(ctx, revokeScript, tokens)
				return err
			})
		})
	}
	return false, err
}

// Adopt takes over the lease with the given token, which another process has acquired.
// That process loses it. Adopt returns ErrLost if the token does not hold the mutex. Adopt
// never shortens the time that is left of the lock.
//
// After any other error, such as a timeout, the call can be repeated at once on the same
// Locker. For other Lockers, the token is restored in the background.
func (m *Mutex) Adopt(ctx context.Context, token string) (*Lease, error) {
	c := &m.claim
	err := c.ready()
	switch {
	case err != nil:
	case token == "":
		err = errors.New("the token is empty")
	case ctx.Err() != nil:
		err = endOf(ctx)
	}
	if err != nil {
		return nil, c.failed("adopt", err)
	}
	l, a := c.locker, adoption{c.key(), rediscall.Secret(token)}
	h, _ := l.newHold(ctx, c)
	h.grant(time.Now(), c.ttl)
	adopted, err := c.adopt(ctx, &h.secret, l.tokensOf(a)...)
	mayHold := adopted || (err != nil && !rediscall.IsUnsent(err))
	switch {
	case adopted:
		err = h.begin()
	case err == nil:
		err = errWrongToken
	}
	if err == nil {
		return &h.lease, nil
	}
	h.end(phaseAbandoned, err)
	if mayHold {
		l.noteFailed(a, h)
		h.giveBack(a.token)
	} else {
		l.forget(h)
	}
	err = c.failed("adopt", err)
	if !errors.Is(err, errWrongToken) {
		h.report(Event{Kind: Failed, Err: err})
	}
	return nil, err
}

// An adoption identifies the calls of Adopt for one lease.
type adoption struct {
	key   string
	token rediscall.Secret
}

const (
	maxFailedAdoptions = 1000 // that are remembered for one lease
	minAdoptionMemory  = time.Minute
)

// tokensOf returns the tokens under which Redis may know the lease: its own, and those of calls that
// failed but may have been executed. A retry cannot reuse such a token, because a late giveBack would
// take the lock from it.
func (l *Locker) tokensOf(a adoption) []any {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]any{a.token}, l.adoptions[a]...)
}

// noteFailed remembers the token of a failed adoption for at least a TTL.
func (l *Locker) noteFailed(a adoption, h *hold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.adoptions[a]) >= maxFailedAdoptions {
		return
	}
	var token any = h.secret
	l.adoptions[a] = append(l.adoptions[a], token)
	time.AfterFunc(max(h.claim.ttl, minAdoptionMemory), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.adoptions[a] = slices.DeleteFunc(l.adoptions[a], func(other any) bool { return other == token })
		if len(l.adoptions[a]) == 0 {
			delete(l.adoptions, a)
		}
	})
}

// giveBack undoes an adoption in the background. It repeats this after a second, in case the adoption
// arrives late. Until then the Locker knows the hold, so that no message releases the lock.
func (h *hold) giveBack(token rediscall.Secret) {
	l := h.claim.locker
	back := func(ctx context.Context) error {
		_, err := h.claim.adopt(ctx, token, &h.secret)
		return err
	}
	l.runEvenIfClosed(func() {
		defer l.forget(h)
		h.claim.tryCleanup(h.ctx, "give back", back)
		if rediscall.Sleep(l.closing, lateness) {
			h.claim.tryCleanup(h.ctx, "give back", back)
		}
	})
}
