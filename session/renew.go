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

// isDue reports whether enough of the idle timeout has passed for a renewal.
func (s *Store[T]) isDue(r record) bool {
	interval := min(r.Idle/10, maxRenewal)
	if every := s.opts.TouchEvery; every != 0 && every < r.Idle {
		interval = every
	}
	return r.sinceRenewal() >= interval || (r.left > r.Idle && r.isFormat1())
}

// renewLoaded renews a session that was just read, if that is due.
func (s *Store[T]) renewLoaded(ctx context.Context, sess *Session[T], began time.Time) error {
	if !s.isDue(sess.own.record) && !sess.own.isUnsettled() {
		return nil
	}
	return s.tryRenewal(ctx, sess, began, func(ctx context.Context) error { return s.renew(ctx, sess, sess.own.record) })
}

// renewWritten renews a session that the holder of its token has written, if that is due.
func (s *Store[T]) renewWritten(ctx context.Context, sess *Session[T], began time.Time) error {
	r := sess.own.record
	r.left -= time.Since(sess.own.readAt)
	if sess.Token() == "" || !s.isDue(r) {
		return nil
	}
	return s.tryRenewal(ctx, sess, began, func(ctx context.Context) error { return s.touch(ctx, sess) })
}

// tryRenewal runs a renewal in what remains of an operation's timeout. The operation has succeeded,
// so the only error that its caller gets is ErrNotFound.
func (s *Store[T]) tryRenewal(ctx context.Context, sess *Session[T], began time.Time, renew func(context.Context) error) error {
	err := within(ctx, s.opts.Timeout-time.Since(began), renew)
	if errors.Is(err, ErrNotFound) {
		return err
	}
	s.report(ctx, "renew", sess.own.owner.user, sess.own.id, err)
	return nil
}

// touch renews a session. It reads the session first, because an old copy may show a former user.
func (s *Store[T]) touch(ctx context.Context, sess *Session[T]) error {
	r, err := s.readAuthorized(ctx, sess.own.id, sess.own.creds)
	if err != nil {
		return err
	}
	return s.renew(ctx, sess, r)
}

// renew extends the idle timeout of sess, which Redis has as r. The index comes first, so that the
// session does not outlive its entry, and a revoked session is never extended.
func (s *Store[T]) renew(ctx context.Context, sess *Session[T], r record) error {
	maxWait := 100 * time.Millisecond
	if r.sinceRenewal() > r.Idle/2 { // the next use may come too late for a renewal
		maxWait = time.Second
	}
	c := changes{delete: r.format1Fields()}
	if r.owner.user != "" {
		var err error
		if c.set, err = s.reenter(ctx, r, maxWait); err != nil {
			return err
		}
	}
	sent := time.Now()
	left, err := s.db.renew(ctx, r, c, maxWait)
	if err != nil {
		return err
	}
	sess.LastSeen, sess.ExpiresAt = sent, sent.Add(left)
	sess.own.left, sess.own.readAt, sess.own.Renewed = left, sent, r.now()
	if left < r.Idle { // the lifetime bounds the TTL, so sinceRenewal needs the exact time
		sess.own.Renewed = r.Created.Add(r.Lifetime - left)
	}
	return nil
}

// reenter keeps a session in the index of its user, or ends it if it was revoked. It returns the
// fields that the renewal sets.
func (s *Store[T]) reenter(ctx context.Context, r record, maxWait time.Duration) (set []string, err error) {
	user, since := r.owner.user, r.owner.since
	if !r.owner.stamped {
		if since, err = s.inferSince(ctx, r); err != nil {
			return nil, err
		}
	}
	e, err := s.db.reenter(ctx, r, maxWait)
	if err != nil {
		return nil, err
	}
	if since <= e.cutoffs.own {
		return nil, s.endRevoked(ctx, r)
	}
	if r.owner.stamped && r.isUnsettled() && s.isCrowded(e) { // see prepareUser
		if err := s.makeRoom(ctx, r, e, nil); err != nil {
			return nil, err
		}
	}
	if r.isUnsettled() {
		set = append(set, sessionfmt.FieldUser, user)
	}
	if !r.owner.stamped && !r.owner.misread && s.schema.user != nil {
		set = append(set, sessionfmt.FieldMark, s.schema.mark(user, min(since, e.stamp())))
	}
	return set, nil
}

// inferSince returns a stamp for a session that has none, or ends the session if it was revoked.
func (s *Store[T]) inferSince(ctx context.Context, r record) (int64, error) {
	since, err := s.checkRevocation(ctx, r)
	if errors.Is(err, ErrNotFound) {
		err = s.endRevoked(ctx, r)
	}
	return since, err
}
