package rediscall

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	maxAttempts  = 4
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = 500 * time.Millisecond

	// A slot that moves to another server does so within this time.
	moveTime    = 3 * time.Second
	moveBackoff = 50 * time.Millisecond
)

// repeat runs attempt until it succeeds, fails for good, or ctx is done. If attempt may not be executed
// twice, it runs again only after an error which proves that Redis has not executed it.
func repeat[T any](ctx context.Context, repeatable bool, attempt func(context.Context) (T, error)) (T, error) {
	var none T
	if err := ctx.Err(); err != nil {
		return none, unsentError{err}
	}
	backoff := firstBackoff
	var moving time.Time // since when the slot has been moving
	var cause error      // of the failure of the attempt before
	sent := false        // Redis may have executed an attempt
	for n := 1; ; n++ {
		value, err := attempt(ctx)
		switch {
		case err == nil || IsReply(err) && !isTemporary(err):
			return value, err
		case isContextError(err):
			return none, cmp.Or(cause, error(unsentError{err}))
		case !repeatable && !isTemporary(err) && !IsUnsent(err):
			return none, unknownError{err}
		case errors.Is(err, redis.ErrClosed):
			return none, err
		}
		if sent && IsUnsent(err) {
			err = sentError{err}
		}
		sent = sent || !IsUnsent(err) && !isTemporary(err)
		if isMoving(err) {
			backoff = moveBackoff
			if moving.IsZero() {
				moving = time.Now()
			}
		}
		if isMoving(err) && time.Since(moving) > moveTime || !isMoving(err) && n >= maxAttempts ||
			!Sleep(ctx, backoff+rand.N(backoff)) {
			return none, err
		}
		cause, backoff = err, min(backoff*4, maxBackoff)
	}
}

// unknownError is the error of a command that may or may not have been executed.
type unknownError struct{ error }

func (e unknownError) Unwrap() error { return e.error }

// IsUnknown reports whether err leaves open if the command was executed.
func IsUnknown(err error) bool {
	if err == nil { // the usual case needs no memory
		return false
	}
	var unknown unknownError
	return errors.As(err, &unknown)
}

// IsReply reports whether err is a reply of the server.
func IsReply(err error) bool {
	if err == nil {
		return false
	}
	var reply redis.Error
	return errors.As(err, &reply)
}

// unsentError is the error of a command that was not sent.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// sentError is the error of an attempt that sent nothing, after others that may have been executed.
type sentError struct{ error }

func (e sentError) Unwrap() error { return e.error }

// IsUnsent reports whether err proves that nothing was sent to the server.
func IsUnsent(err error) bool {
	if errors.As(err, new(sentError)) {
		return false
	}
	var dial *net.OpError
	return errors.As(err, new(unsentError)) || errors.As(err, &dial) && dial.Op == "dial" ||
		errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.Is(err, redis.ErrPoolTimeout) || errors.Is(err, redis.ErrPoolExhausted) || errors.Is(err, redis.ErrClosed)
}

// isContextError reports whether err is the error of a context itself. go-redis returns it only if the
// context was done before it had a connection.
func isContextError(err error) bool {
	return err == context.DeadlineExceeded || err == context.Canceled
}

// isTemporary reports whether the server refused to execute a command and may execute it soon.
func isTemporary(err error) bool {
	return redis.IsLoadingError(err) || redis.IsClusterDownError(err) || redis.IsMasterDownError(err) ||
		redis.IsReadOnlyError(err) || redis.IsMaxClientsError(err) || redis.IsNoReplicasError(err) || isMoving(err)
}

// isMoving reports whether the slot of a key is moving to another server. Until it has arrived, a script
// with several keys may be refused by both.
func isMoving(err error) bool {
	_, moved := redis.IsMovedError(err)
	_, ask := redis.IsAskError(err)
	return moved || ask || redis.IsTryAgainError(err)
}

// Sleep waits for d. It reports whether ctx is still valid then.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
			<-ctx.Done() // its timer is late
		}
		return ctx.Err() == nil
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
