package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// Redis may evict a user's index, and EndAll then misses sessions. So EndAll also writes a cutoff to
// the user's revocation record. A renewal ends a session that got its user at or before the cutoff.
// That time, ownedSince, is part of the session's mark. Both times follow
// the clock of the server that has the index.

// EndAll ends all sessions of a user, except those with the given IDs. The user is given as
// for [Store.List].
//
// If Redis has evicted the user's index, the sessions end at their next renewal instead of at
// once. To make that possible, EndAll stores a small revocation record for 400 days. Its key
// contains the user.
//
// In a handler, pass context.WithoutCancel(r.Context()). Otherwise the sessions remain if
// the client hangs up.
func (s *Store[T]) EndAll(ctx context.Context, user string, except ...string) error {
	_, err := s.endAll(ctx, user, except)
	return wrap("end all", user, err)
}

// endAll returns how many sessions it has ended.
func (s *Store[T]) endAll(ctx context.Context, user string, except []string) (int, error) {
	for _, id := range except {
		if !sessionfmt.IsID(id) {
			return 0, errors.New("an exception is not the ID of a session")
		}
	}
	if err := s.schema.checkIndexed(user); err != nil {
		return 0, err
	}
	// The cutoff is fixed before it is written, so that a write that arrives late spares later logins.
	ids, cutoff, err := s.db.indexedIDsAndCutoff(ctx, user)
	if err != nil {
		return 0, err
	}
	// A user that the field cannot hold is the caller's mistake, unless sessions of an earlier type remain.
	if err := s.schema.checkFieldCanHold(user); err != nil && len(ids) == 0 {
		return 0, err
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(except, id) })
	return s.endIfOwned(ctx, Ended, user, ids, &revocation{cutoff, except})
}

// endIfOwned ends those of the given sessions that belong to user, and returns how many. It also writes
// rev, unless that is nil.
func (s *Store[T]) endIfOwned(ctx context.Context, kind EventKind, user string, ids []string, rev *revocation) (int, error) {
	targets := make([]target, len(ids))
	for i, id := range ids {
		targets[i] = target{id, condition{s.opts.UserField, user}}
	}
	result, err := s.db.end(ctx, user, targets, rev)
	if len(result.spared) > 0 {
		retagged, failed := s.endRetagged(ctx, user, result.spared)
		result.ended, err = append(result.ended, retagged...), cmp.Or(err, failed)
	}
	s.observe(ctx, kind, user, result.ended...)
	if err == nil && len(ids) > 0 {
		s.report(ctx, "leave index", user, "", s.db.removeFromIndex(ctx, user, ids...)) // otherwise the entries expire
	}
	return len(result.ended), err
}

// endRetagged ends those of the given sessions that have user under an earlier tag.
func (s *Store[T]) endRetagged(ctx context.Context, user string, ids []string) (ended []string, err error) {
	found, err := s.db.readAll(ctx, ids, failOnOtherTypes)
	var targets []target
	for _, r := range found {
		if tag := s.schema.tagOf(r, user); tag != "" {
			targets = append(targets, target{r.id, condition{tag, user}})
		}
	}
	if err != nil || len(targets) == 0 {
		return nil, err
	}
	result, err := s.db.end(ctx, user, targets, nil)
	return result.ended, err
}

// end ends one session for the holder of c. If a login has given the session to another user since r was
// read, the session that c stands for no longer exists, and end does nothing.
func (s *Store[T]) end(ctx context.Context, r record, c *credentials) error {
	var unchanged condition
	switch {
	case c.token != "":
		unchanged = condition{sessionfmt.FieldSecret, hashSecret(c.secret())}
	case !c.anyUser:
		unchanged = condition{s.opts.UserField, c.user}
	}
	result, err := s.remove(ctx, r, unchanged)
	if len(result.spared) > 0 {
		r, err = s.rereadForEnd(ctx, r, c)
		if errors.Is(err, ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		// No condition this time, or a thief could escape the logout by rotating the token again and again.
		result, err = s.remove(ctx, r, condition{})
	}
	s.observe(ctx, Ended, r.owner.user, result.ended...)
	return err
}

// rereadForEnd is like readAuthorized, but also accepts a session whose user the earlier record shows. That
// user differs from the one in c after a Reload, or if the Store has no UserField.
func (s *Store[T]) rereadForEnd(ctx context.Context, earlier record, c *credentials) (record, error) {
	r, err := s.db.read(ctx, earlier.id)
	if err != nil {
		return record{}, err
	}
	if r.owner.user != "" && r.owner.user == earlier.hash[r.owner.tag] {
		return r, nil
	}
	return r, s.authorize(ctx, c, r)
}

// isRevoked checks the revocation record when a renewal is due, on behalf of reads that never renew. They
// would otherwise accept a session that EndAll has missed until it expires. If the check fails, isRevoked
// reports the error to the Observer and returns false.
func (s *Store[T]) isRevoked(ctx context.Context, r record, began time.Time) bool {
	if r.owner.user == "" || !s.isRenewalDue(r) {
		return false
	}
	err := runWithTimeout(ctx, s.opts.Timeout-time.Since(began), func(ctx context.Context) error {
		_, err := s.checkRevocation(ctx, r)
		return err
	})
	if errors.Is(err, ErrNotFound) {
		return true
	}
	s.report(ctx, "check revocation", r.owner.user, r.id, err)
	return false
}

// checkRevocation returns the ownedSince of a user's session, or ErrNotFound if it was revoked. It only reads.
func (s *Store[T]) checkRevocation(ctx context.Context, r record) (ownedSince int64, err error) {
	cutoffs, err := s.db.cutoffs(ctx, r.owner.user, r.id)
	if err != nil || r.owner.ownedSince > cutoffs.session {
		return r.owner.ownedSince, err
	}
	if r.owner.isMarked {
		return 0, ErrNotFound
	}
	// Without a mark, only the time of creation is known, and the login may have come after the cutoff. If so,
	// the session is in the index, which EndAll had emptied.
	ids, err := s.db.indexedIDs(ctx, r.owner.user)
	if err == nil && !slices.Contains(ids, r.id) {
		err = ErrNotFound
	}
	return cutoffs.session + 1, err
}

// endRevoked ends a session that EndAll has missed, and returns ErrNotFound. After a failure, the
// next renewal tries again.
func (s *Store[T]) endRevoked(ctx context.Context, r record) error {
	result, err := s.remove(ctx, r, condition{r.owner.tag, r.owner.user})
	s.observe(ctx, Ended, r.owner.user, result.ended...)
	s.report(ctx, "end revoked", r.owner.user, r.id, err)
	return ErrNotFound
}

// remove deletes a session that meets cond, and its index entry. It emits no event.
func (s *Store[T]) remove(ctx context.Context, r record, cond condition) (endResult, error) {
	user := r.owner.user
	result, err := s.db.end(ctx, user, []target{{r.id, cond}}, nil)
	if err == nil && user != "" && len(result.spared) == 0 {
		s.report(ctx, "leave index", user, r.id, s.db.removeFromIndex(ctx, user, r.id))
	}
	return result, err
}
