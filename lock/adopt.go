package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

var errWrongToken = fmt.Errorf("%w: no holder has this token", ErrLost)

// Release releases the mutex on behalf of the lease with the given token, which any process
// may have acquired. That lease ends; see [Lease.Token]. If it was a term of [Locker.Lead],
// Lead campaigns again. Like [Lease.Release], Release works even if ctx is done.
//
// Release returns [ErrLost] if the token does not hold the mutex. After any other error it is
// safe to call Release again.
func (m *Mutex) Release(ctx context.Context, token string) error {
	s, l := &m.spec, m.spec.locker
	if err := s.ready(); err != nil {
		return s.failed("release", err)
	}
	if token == "" {
		return s.failed("release", fmt.Errorf("%w: the token is empty", ErrLost))
	}
	tokens := l.tokensOf(adoption{s.key(), rediscall.Secret(token)})
	l.mu.Lock()
	a := l.acquisitions[token]
	l.mu.Unlock()
	isOwn := a != nil && a.spec.kind == mutex && a.spec.key() == s.key()
	maybeAdopted := len(tokens) > 1 // then Redis may know the lease under another token
	if isOwn && !maybeAdopted && a.isTransferable() && a.held() {
		return a.release(ctx)
	}
	held, err := s.releaseTokens(ctx, tokens)
	switch {
	case err != nil:
		err = s.failed("release", err)
		l.observe(ctx, Event{Kind: Failed, Name: s.name, ID: lockfmt.LeaseID(token), Err: err})
		return err
	case !held:
		return s.failed("release", errWrongToken)
	case isOwn: // no need to wait for the message
		a.lose(lossByToken)
	}
	return nil
}

// releaseTokens releases a mutex without a local lease, and reports whether one of the tokens held
// it. If ctx ends during the request, the release continues in the background.
func (s *lockSpec) releaseTokens(ctx context.Context, tokens []any) (bool, error) {
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	began := time.Now()
	held, err := s.releaseByToken(ctx, releaseByTokenNoRetry, tokens)
	if rediscall.MayHaveExecuted(err) && time.Since(began) < s.locker.callTimeout/2 {
		// If the second attempt finds nothing, either the first one worked or the token is wrong.
		// Then the outcome remains unknown.
		held, _ = s.releaseByToken(ctx, releaseByTokenScript, tokens)
	}
	switch {
	case held || err == nil:
		return held, nil
	case ctx.Err() == nil:
		s.locker.warn(ctx, releaseFailed, s.failed("release", err))
	default: // the caller has hung up
		s.locker.runEvenIfClosed(func() {
			s.tryCleanup(ctx, "release", func(ctx context.Context) error {
				_, err := s.releaseByToken(ctx, releaseByTokenScript, tokens)
				return err
			})
		})
	}
	return false, err
}

// Adopt takes over the lease with the given token, which usually comes from another process,
// and returns a new lease. The old lease ends. Adopt never shortens the lock's remaining time.
//
// Adopt replaces the token. The old one no longer releases the mutex, so release the
// returned lease, or pass on its own [Lease.Token].
//
// Adopt returns [ErrLost] if the token does not hold the mutex. After any other error, such as
// a timeout, the call can be retried at once on the same Locker. The old token is restored
// in the background, and then works on other Lockers too. The failed call may have extended the
// lock to the TTL of m, so retry it or call [Mutex.Release].
func (m *Mutex) Adopt(ctx context.Context, token string) (*Lease, error) {
	s := &m.spec
	if err := s.ready(); err != nil {
		return nil, s.failed("adopt", err)
	}
	if token == "" {
		return nil, s.failed("adopt", errors.New("the token is empty"))
	}
	if ctx.Err() != nil {
		return nil, s.failed("adopt", contextError(ctx))
	}
	l, key := s.locker, adoption{s.key(), rediscall.Secret(token)}
	a, _ := l.newAcquisition(ctx, s)
	a.grant(time.Now(), s.ttl)
	adopted, err := s.adopt(ctx, &a.secret, s.ttl, l.tokensOf(key)...)
	mayHold := adopted || (err != nil && !rediscall.IsUnsent(err))
	switch {
	case adopted:
		err = a.begin()
	case err == nil:
		err = errWrongToken
	}
	if err == nil {
		return &a.lease, nil
	}
	a.end(phaseAbandoned, err)
	if mayHold {
		l.rememberFailedAdoption(key, a)
		a.undoAdoption(key.token)
	} else {
		l.untrack(a)
	}
	err = s.failed("adopt", err)
	if !errors.Is(err, errWrongToken) {
		a.report(Event{Kind: Failed, Err: err})
	}
	return nil, err
}

// An adoption identifies the calls of Adopt for one lease.
type adoption struct {
	key   string
	token rediscall.Secret
}

const (
	maxFailedAdoptions   = 1000 // failed calls that are remembered for one lease
	minAdoptionRetention = time.Minute
)

// tokensOf returns the tokens under which Redis may know the lease: its own, and those of calls that
// failed but may have been executed. A retry cannot reuse such a token, because a late undoAdoption would
// take the lock from it.
func (l *Locker) tokensOf(key adoption) []any {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]any{key.token}, l.adoptions[key]...)
}

// rememberFailedAdoption remembers the token of a failed adoption for at least a TTL.
func (l *Locker) rememberFailedAdoption(key adoption, a *acquisition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.adoptions[key]) >= maxFailedAdoptions {
		return
	}
	var token any = a.secret
	l.adoptions[key] = append(l.adoptions[key], token)
	time.AfterFunc(max(a.spec.ttl, minAdoptionRetention), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.adoptions[key] = slices.DeleteFunc(l.adoptions[key], func(other any) bool { return other == token })
		if len(l.adoptions[key]) == 0 {
			delete(l.adoptions, key)
		}
	})
}

// undoAdoption restores the old token in the background, and again after a second in case the adoption
// arrives late. Until then the Locker tracks the acquisition, so that no message releases the lock.
func (a *acquisition) undoAdoption(token rediscall.Secret) {
	l := a.spec.locker
	restore := func(ctx context.Context) error {
		_, err := a.spec.adopt(ctx, token, minFirstLease, &a.secret) // a whole TTL would prolong the lock for nobody
		return err
	}
	l.runEvenIfClosed(func() {
		defer l.untrack(a)
		a.spec.tryCleanup(a.ctx, "give back", restore)
		if rediscall.Sleep(l.closing, maxRequestDelay) {
			a.spec.tryCleanup(a.ctx, "give back", restore)
		}
	})
}
