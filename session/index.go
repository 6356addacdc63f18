package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// The index of a user is a sorted set of the IDs of the user's sessions. A login and each renewal
// enter the session, so an entry that was lost comes back. An entry expires after its session.
// Logouts remove it, and everybody else ignores entries whose session has ended or belongs to
// another user.

// login creates a session, enters it in the index of its user, and makes room for it. Then it ends the
// previous sessions of the browser. If any of this fails, the new session ends, because nobody gets its
// token.
func (s *Store[T]) login(ctx context.Context, data T, t times, remember bool, previous []record) (*Session[T], error) {
	sess, err := s.create(ctx, data, t, remember)
	if err != nil {
		return nil, err
	}
	entries, user := int64(0), s.userOf(sess.own.hash)
	if user != "" {
		entries, err = s.db.enter(ctx, user, sess.own.id, sess.own.idle)
	}
	if err == nil && s.opts.MaxPerUser > 0 && entries > int64(s.opts.MaxPerUser) {
		err = s.makeRoom(ctx, user, sess, previous)
	}
	if err == nil {
		err = ctx.Err() // if the client has hung up, the browser keeps what it has
	}
	for i := 0; i < len(previous) && err == nil; i++ {
		err = s.endAnyway(ctx, previous[i])
	}
	if err != nil {
		_ = s.endAnyway(ctx, sess.own.record)
		return nil, err
	}
	return sess, nil
}

// endAnyway ends a session even if the client has hung up.
func (s *Store[T]) endAnyway(ctx context.Context, r record) error {
	ctx, cancel := lastStep(ctx)
	defer cancel()
	return s.end(ctx, r)
}

// makeRoom ends the oldest sessions of a user until MaxPerUser remain. It does not count those in ending,
// which login ends next. Of several logins at the same time, the last one sees all sessions.
func (s *Store[T]) makeRoom(ctx context.Context, user string, latest *Session[T], ending []record) error {
	found, err := s.sessionsOf(ctx, user)
	found = slices.DeleteFunc(found, func(r record) bool {
		return slices.ContainsFunc(ending, func(e record) bool { return e.id == r.id })
	})
	surplus := len(found) - s.opts.MaxPerUser
	if err != nil || surplus <= 0 {
		return err
	}
	now := latest.CreatedAt.Add(time.Since(latest.LastSeen)) // by the clock of Redis
	i := slices.IndexFunc(found, func(r record) bool { return r.id == latest.ID })
	// If the clock was set back since another login, the latest session seems old. It must not end.
	if i >= 0 && found[len(found)-1].created.Sub(now) > s.opts.Timeout {
		found = slices.Concat(found[:i], found[i+1:], found[i:i+1])
	}
	var ids []string
	for _, r := range found[:surplus] {
		ids = append(ids, r.id)
	}
	return s.endThose(ctx, user, ids)
}

// List returns the sessions of a user, oldest first. The user is the value of the field
// that Options.UserField names, as text. List returns an error if the field cannot have
// this value.
func (s *Store[T]) List(ctx context.Context, user string) ([]*Session[T], error) {
	sent := time.Now()
	found, err := s.sessionsOf(ctx, user)
	if err != nil {
		return nil, wrap("list", user, err)
	}
	var list []*Session[T]
	for _, r := range found {
		if sess, err := s.session(r, sent); err == nil { // otherwise it no longer fits T
			list = append(list, sess)
		}
	}
	return list, nil
}

// EndAll ends all sessions of a user, except those with the given IDs.
func (s *Store[T]) EndAll(ctx context.Context, user string, except ...string) error {
	return wrap("end all", user, s.endAll(ctx, user, except))
}

func (s *Store[T]) endAll(ctx context.Context, user string, except []string) error {
	for _, id := range except {
		if !isID(id) {
			return errors.New("an exception is not the ID of a session")
		}
	}
	ids, err := s.entries(ctx, user)
	if err != nil {
		return err
	}
	return s.endThose(ctx, user, slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(except, id) }))
}

// endThose ends those of the given sessions that belong to user.
func (s *Store[T]) endThose(ctx context.Context, user string, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	if err := s.db.end(ctx, s.opts.UserField, user, ids...); err != nil {
		return err
	}
	_ = s.db.leave(ctx, user, ids...) // otherwise the entries expire
	return nil
}

// end ends one session.
func (s *Store[T]) end(ctx context.Context, r record) error {
	err := s.db.end(ctx, "", "", r.id)
	if user := s.userOf(r.hash); err == nil && user != "" {
		_ = s.db.leave(ctx, user, r.id)
	}
	return err
}

// UpdateAll applies fn to all sessions of a user, for example after a change of role.
// Change your database first. A login at the same moment can still begin with the old
// data, so repeat UpdateAll if that matters. After an error, some sessions may have
// changed. Sessions whose data no longer fits T are left out; EndAll ends them.
func (s *Store[T]) UpdateAll(ctx context.Context, user string, fn func(*T) error) error {
	return wrap("update all", user, s.updateAll(ctx, user, fn))
}

func (s *Store[T]) updateAll(ctx context.Context, user string, fn func(*T) error) error {
	if fn == nil {
		return errNoFunction
	}
	ids, err := s.entries(ctx, user)
	if err != nil {
		return err
	}
	var failed, stopped error
	for _, id := range ids {
		sess := newSession(s, record{id: id})
		err := s.update(ctx, sess, user, func(data *T) error {
			stopped = fn(data)
			return stopped
		})
		if err == nil || errors.Is(err, ErrNotFound) && stopped == nil {
			continue
		}
		failed = errors.Join(failed, wrap("update", s.db.key(id), err))
		if stopped != nil || !rediscall.IsReply(err) && !errors.Is(err, ErrConflict) && !errors.Is(err, ErrTooLarge) {
			break // if Redis does not reply, the other sessions would take as long
		}
	}
	return failed
}

// sessionsOf returns the sessions of a user, oldest first.
func (s *Store[T]) sessionsOf(ctx context.Context, user string) ([]record, error) {
	ids, err := s.entries(ctx, user)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	found, err := s.db.readAll(ctx, ids)
	found = slices.DeleteFunc(found, func(r record) bool { return s.userOf(r.hash) != user })
	slices.SortFunc(found, func(a, b record) int {
		return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.id, b.id))
	})
	return found, err
}

// entries returns the IDs in a user's index.
func (s *Store[T]) entries(ctx context.Context, user string) ([]string, error) {
	if err := s.checkUser(user); err != nil {
		return nil, err
	}
	ids, err := s.db.entries(ctx, user)
	return slices.DeleteFunc(ids, func(id string) bool { return !isID(id) }), err
}

// checkUser returns an error if no session can have this user.
func (s *Store[T]) checkUser(user string) error {
	f := s.userField()
	if f == nil {
		return errors.New("Options.UserField is not set")
	}
	if user == "" || user == s.nobody {
		return errors.New("this is the value of sessions without a user")
	}
	data := reflect.ValueOf(new(T)).Elem()
	if err := f.decode(data.FieldByIndex(f.index), user); err != nil {
		return err
	}
	if text, _, err := f.encode(data); err != nil || text != user {
		return fmt.Errorf("field %q is stored as %q", f.name, text)
	}
	return nil
}

func (s *Store[T]) userField() *field {
	for i := range s.fields {
		if s.fields[i].name == s.opts.UserField {
			return &s.fields[i]
		}
	}
	return nil
}

// userOf returns the user in a hash, or the empty string if the session has none or there is no
// index.
func (s *Store[T]) userOf(hash map[string]string) string {
	if user := hash[s.opts.UserField]; user != s.nobody {
		return user
	}
	return ""
}
