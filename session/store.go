package session

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A Store keeps sessions with data of type T. It is safe for concurrent use.
type Store[T any] struct {
	db     *db
	opts   Options
	fields []field
	nobody string // the text of the user field in sessions without a user
}

// New returns a Store. Every field of T needs a tag, `redis:"name"` or `redis:"-"`.
//
// A field can be a string, a boolean, a number, a []byte, a time.Time or a
// time.Duration. Other types, such as a list of items, need MarshalText and
// UnmarshalText.
func New[T any](client redispatterns.Client, opts *Options) (*Store[T], error) {
	s, err := newStore[T](client, opts)
	if err != nil {
		return nil, wrap("new", "", err)
	}
	return s, nil
}

func newStore[T any](client redispatterns.Client, options *Options) (*Store[T], error) {
	opts, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	fields, err := fieldsOf(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	db, err := newDB(client, opts)
	if err != nil {
		return nil, err
	}
	s := &Store[T]{db: db, opts: opts, fields: fields}
	if opts.UserField != "" {
		f := s.userField()
		if f == nil {
			return nil, fmt.Errorf("Options.UserField is %q, must be the tag of a field of %v", opts.UserField, reflect.TypeFor[T]())
		}
		s.nobody, _, err = f.encode(reflect.ValueOf(new(T)).Elem())
	}
	return s, err
}

// Start begins a session. Give its Token to the user.
func (s *Store[T]) Start(ctx context.Context, data T) (*Session[T], error) {
	t := times{idle: s.opts.IdleTimeout, lifetime: s.opts.Lifetime}
	sess, err := s.login(ctx, data, t, false, nil)
	return sess, wrap("start", "", err)
}

// create creates a session that is not in an index yet.
//
// If no reply comes, create tries again with another ID and secret. With the same ones, the first
// request could arrive after the user has logged out, and bring the session back. So a session can
// remain until it expires, but no caller has its token.
func (s *Store[T]) create(ctx context.Context, data T, t times, remember bool) (*Session[T], error) {
	sess := newSession(s, record{times: t})
	sess.Data = data
	c, err := sess.changes()
	if err != nil {
		return nil, err
	}
	if remember {
		c.set = append(c.set, fieldRemember, "1")
	}
	sess.own.hash = map[string]string{}
	c.applyTo(sess.own.hash)
	c.set = append(c.set, fieldVersion, c.version)
	if user := s.userOf(sess.own.hash); user != "" {
		c.set = append(c.set, fieldUser, user)
	}
	began := time.Now()
	for pause := firstPause; ; pause *= 2 {
		id, secret, sent := newID(), newSecret(), time.Now()
		created, err := s.db.create(ctx, id, t, append(c.set, fieldSecret, hashSecret(secret)))
		if err == nil {
			sess.ID, sess.own.id, sess.own.secrets.token = id, id, id+"."+secret
			sess.CreatedAt, sess.LastSeen, sess.ExpiresAt = created, sent, sent.Add(min(t.idle, t.lifetime))
			return sess, nil
		}
		if !rediscall.IsUnknown(err) || time.Since(began)+pause > s.opts.Timeout || !rediscall.Sleep(ctx, pause) {
			return nil, err
		}
	}
}

// Load returns the session with the given token and extends its idle timeout.
func (s *Store[T]) Load(ctx context.Context, token string) (*Session[T], error) {
	began := time.Now()
	r, err := s.open(ctx, token)
	if r.id == "" {
		return nil, wrap("load", "", err)
	}
	var sess *Session[T]
	if err == nil {
		sess, err = s.session(r, began)
	}
	if err == nil {
		sess.own.secrets.token = token
		err = s.renew(ctx, sess, r, began)
	}
	if err != nil {
		return nil, wrap("load", s.db.key(r.id), err)
	}
	return sess, nil
}

// open reads the session that token belongs to, whether or not its data fits T.
func (s *Store[T]) open(ctx context.Context, token string) (record, error) {
	id, secret, ok := splitToken(token)
	if !ok {
		return record{}, ErrNotFound
	}
	r, err := s.db.read(ctx, id)
	if err == nil && !r.opens(secret) {
		err = ErrNotFound
	}
	r.id = id
	return r, err
}

// ByID returns the session with the given ID, for administration. It does not extend
// the idle timeout, and the session has no Token. An ID is not a secret. If users may
// end their own sessions by ID, use [Manager.EndByID], which checks the user.
func (s *Store[T]) ByID(ctx context.Context, id string) (*Session[T], error) {
	if !isID(id) {
		return nil, wrap("by ID", "", ErrNotFound)
	}
	sent := time.Now()
	r, err := s.db.read(ctx, id)
	if err != nil {
		return nil, wrap("by ID", s.db.key(id), err)
	}
	sess, err := s.session(r, sent)
	return sess, wrap("by ID", s.db.key(id), err)
}

// maxRenewal is how often a session is renewed at least, if it is used. Otherwise LastSeen would be
// days old in a session with a long idle timeout.
const maxRenewal = time.Hour

// renew extends the idle timeout of sess if a tenth of it has passed, or if the session is not in
// the index of its user yet. If that fails, the session has still been read.
func (s *Store[T]) renew(ctx context.Context, sess *Session[T], r record, began time.Time) error {
	user := s.userOf(r.hash)
	if s.opts.UserField == "" {
		user = r.hash[fieldUser] // another Store has an index, which would lose the session
	}
	if r.sinceRenewal() < min(r.idle/10, maxRenewal) && (user == "" || user == r.hash[fieldUser]) {
		return nil
	}
	ctx, cancel := context.WithDeadline(ctx, began.Add(s.opts.Timeout))
	defer cancel()
	patience := 100 * time.Millisecond
	if r.sinceRenewal() > r.idle/2 { // the next use may come too late for a renewal
		patience = time.Second
	}
	sent := time.Now()
	left, err := s.db.renew(ctx, r.id, user, r.idle, patience)
	switch {
	case err != nil:
		return nil
	case left == 0:
		return ErrNotFound
	}
	sess.LastSeen, sess.ExpiresAt = sent, sent.Add(left)
	return nil
}

// session returns the session in r, which was read after sent. The error matches ErrNotFound if the
// data does not fit T.
func (s *Store[T]) session(r record, sent time.Time) (*Session[T], error) {
	sess := newSession(s, r)
	sess.CreatedAt, sess.LastSeen, sess.ExpiresAt = r.created, sent.Add(-r.sinceRenewal()), sent.Add(max(r.left, 0))
	if err := decode(s.fields, reflect.ValueOf(&sess.Data).Elem(), r.hash); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	return sess, nil
}

// opens reports whether a token with the given secret is valid.
func (r record) opens(secret string) bool {
	if isHashOf(secret, r.hash[fieldSecret]) {
		return true
	}
	now := r.renewed.Add(r.sinceRenewal()) // by the clock of Redis
	return isHashOf(secret, r.hash[fieldPrevious]) && now.UnixMilli() < number(r.hash[fieldGrace])
}

// sinceRenewal returns how long ago the session was last renewed. It had its idle timeout left
// then, or the rest of its lifetime.
func (r record) sinceRenewal() time.Duration {
	if r.left < 0 {
		return r.idle // another program has removed the TTL
	}
	return min(r.idle, r.created.Add(r.lifetime).Sub(r.renewed)) - r.left
}
