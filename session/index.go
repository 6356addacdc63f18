package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// The index of a user is a sorted set of the IDs of the user's sessions. A login and each renewal
// add the session to it, so a lost entry is restored. An entry expires after its session.
// Logouts remove it, and readers ignore entries whose session has ended or belongs to
// another user.

// List returns the sessions of a user, oldest first. The user is the value of the field
// that Options.UserField names, as text, such as "42" for an integer. List returns an error
// if the field cannot have this value. The sessions have no Token.
func (s *Store[T]) List(ctx context.Context, user string) ([]*Session[T], error) {
	if err := s.checkUser(user); err != nil {
		return nil, wrap("list", user, err)
	}
	sent := time.Now()
	found, err := s.sessionsOf(ctx, user)
	if err != nil {
		return nil, wrap("list", user, err)
	}
	slices.SortFunc(found, func(a, b record) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.id, b.id))
	})
	var list []*Session[T]
	for _, r := range found {
		if sess, err := s.decode(r, sent); err == nil { // otherwise it no longer fits T
			*sess.state.creds = credentials{user: user}
			list = append(list, sess)
		}
	}
	return list, nil
}

// UpdateAll applies fn to all sessions of a user, for example after a change of role. It does
// not extend idle timeouts, and skips sessions whose data no longer fits T. After an error,
// some sessions may have changed.
//
// Change your database first. A concurrent login or UpdateAll can still store older data, so
// after either of them, read the database again and retry if it has changed.
//
// In a handler, pass context.WithoutCancel(r.Context()). Otherwise the sessions keep the old
// data if the client hangs up after the database has changed.
func (s *Store[T]) UpdateAll(ctx context.Context, user string, fn func(*T) error) error {
	return wrap("update all", user, s.updateAll(ctx, user, fn))
}

func (s *Store[T]) updateAll(ctx context.Context, user string, fn func(*T) error) error {
	if fn == nil {
		return errNoFunction
	}
	if err := s.checkUser(user); err != nil {
		return err
	}
	ids, err := s.db.indexedIDs(ctx, user)
	if err != nil {
		return err
	}
	var failed, fnErr error
	for _, id := range ids {
		sess := newSession(s, record{id: id})
		*sess.state.creds = credentials{user: user}
		err := s.update(ctx, sess, func(data *T) error {
			fnErr = fn(data)
			return fnErr
		})
		if err == nil || (errors.Is(err, ErrNotFound) && fnErr == nil) {
			continue
		}
		failed = errors.Join(failed, &prefixedError{strconv.Quote(s.db.key(id)), err})
		concernsOneSession := rediscall.IsServerError(err) || errors.Is(err, ErrConflict) || errors.Is(err, ErrTooLarge)
		if fnErr != nil || !concernsOneSession {
			break // if Redis does not reply, each further session would time out too
		}
	}
	return failed
}

// sessionsOf returns the sessions of a user in the order of the index.
func (s *Store[T]) sessionsOf(ctx context.Context, user string) ([]record, error) {
	ids, err := s.db.indexedIDs(ctx, user)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	found, err := s.db.readAll(ctx, ids, failOnOtherTypes)
	found = slices.DeleteFunc(found, func(r record) bool { return r.owner.user != user })
	return found, err
}

// checkUser returns an error if no session can have this user.
func (s *Store[T]) checkUser(user string) error {
	if err := s.schema.checkIndexed(user); err != nil {
		return err
	}
	return s.schema.checkFieldCanHold(user)
}
