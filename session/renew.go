package session

import (
	"context"
	"errors"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// A read is PTTL and HGETALL in one round trip. It writes nothing, unless the idle timeout is due for
// renewal. If that renewal fails, the read has still succeeded, so users stay logged in while Redis
// refuses writes.

// maxRenewal is the longest time between two renewals of a session in use. Otherwise LastSeen would be
// days old in a session with a long idle timeout.
const maxRenewal = time.Hour

// isRenewalDue reports whether enough of the idle timeout has passed for a renewal.
func (s *Store[T]) isRenewalDue(r record) bool {
	interval := min(r.Idle/10, maxRenewal)
	if every := s.opts.TouchEvery; every != 0 && every < r.Idle {
		interval = every
	}
	// Format 1 stores no idle timeout, so its TTL may be from a Store with a longer one.
	return r.sinceRenewal() >= interval || (r.ttl > r.Idle && r.isFormat1())
}

// renewLoaded renews a session that was just read, if that is due.
func (s *Store[T]) renewLoaded(ctx context.Context, sess *Session[T], began time.Time) error {
	if !s.isRenewalDue(sess.state.record) && !sess.state.needsIndexing() {
		return nil
	}
	return s.tryRenewal(ctx, sess, began, func(ctx context.Context) error { return s.renew(ctx, sess, sess.state.record) })
}

// renewWritten renews a session that the holder of its token has written, if that is due.
func (s *Store[T]) renewWritten(ctx context.Context, sess *Session[T], began time.Time) error {
	r := sess.state.record
	r.ttl -= time.Since(sess.state.readAt)
	if sess.Token() == "" || !s.isRenewalDue(r) {
		return nil
	}
	return s.tryRenewal(ctx, sess, began, func(ctx context.Context) error { return s.touch(ctx, sess) })
}

// tryRenewal runs a renewal in what remains of an operation's timeout. The operation has succeeded,
// so the only error that its caller gets is ErrNotFound.
func (s *Store[T]) tryRenewal(ctx context.Context, sess *Session[T], began time.Time, renew func(context.Context) error) error {
	err := runWithTimeout(ctx, s.opts.Timeout-time.Since(began), renew)
	if errors.Is(err, ErrNotFound) {
		return err
	}
	s.report(ctx, "renew", sess.state.owner.user, sess.state.id, err)
	return nil
}

// touch renews a session. It reads the session first, because an old copy may show a former user.
func (s *Store[T]) touch(ctx context.Context, sess *Session[T]) error {
	r, err := s.readAuthorized(ctx, sess.state.id, sess.state.creds)
	if err != nil {
		return err
	}
	return s.renew(ctx, sess, r)
}

// renew extends the idle timeout of sess, whose stored form is r. It updates the index first, so that the
// session does not outlive its entry, and a revoked session is never extended.
func (s *Store[T]) renew(ctx context.Context, sess *Session[T], r record) error {
	maxWait := 100 * time.Millisecond
	if r.sinceRenewal() > r.Idle/2 { // the next use may come too late for a renewal
		maxWait = time.Second
	}
	c := changes{delete: r.format1Fields()}
	if r.owner.user != "" {
		set, err := s.refreshIndex(ctx, r, maxWait)
		if err != nil {
			return err
		}
		c.set = set
	}
	sent := time.Now()
	ttl, err := s.db.renew(ctx, r, c, maxWait)
	if err != nil {
		return err
	}
	sess.LastSeen, sess.ExpiresAt = sent, sent.Add(ttl)
	sess.state.ttl, sess.state.readAt, sess.state.Renewed = ttl, sent, r.now()
	if ttl < r.Idle { // the lifetime bounds the TTL, so sinceRenewal needs the exact time
		sess.state.Renewed = r.Created.Add(r.Lifetime - ttl)
	}
	return nil
}

// refreshIndex keeps a session in the index of its user, or ends it if it was revoked. It returns the
// fields that the renewal sets.
func (s *Store[T]) refreshIndex(ctx context.Context, r record, maxWait time.Duration) (set []string, err error) {
	user, ownedSince := r.owner.user, r.owner.ownedSince
	if !r.owner.isMarked {
		ownedSince, err = s.inferOwnedSince(ctx, r)
		if err != nil {
			return nil, err
		}
	}
	e, err := s.db.refreshIndex(ctx, r, maxWait)
	if err != nil {
		return nil, err
	}
	if ownedSince <= e.cutoffs.session {
		return nil, s.endRevoked(ctx, r)
	}
	if r.owner.isMarked && r.needsIndexing() && s.exceedsMaxPerUser(e) { // see beforeUserChange
		if err := s.enforceMaxPerUser(ctx, r, e, nil); err != nil {
			return nil, err
		}
	}
	if r.needsIndexing() {
		set = append(set, sessionfmt.FieldUser, user)
	}
	if !r.owner.isMarked && !r.owner.schemaMismatch && s.schema.user != nil {
		set = append(set, sessionfmt.FieldMark, s.schema.mark(user, min(ownedSince, e.ownedSince())))
	}
	return set, nil
}

// inferOwnedSince returns the ownedSince of a session without a mark, or ends the session if it was revoked.
func (s *Store[T]) inferOwnedSince(ctx context.Context, r record) (int64, error) {
	ownedSince, err := s.checkRevocation(ctx, r)
	if errors.Is(err, ErrNotFound) {
		err = s.endRevoked(ctx, r)
	}
	return ownedSince, err
}
