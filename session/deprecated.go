package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// ErrUnknown is the earlier name of ErrNoReply.
//
// Deprecated: Use [ErrNoReply].
var ErrUnknown = ErrNoReply

// Create begins a session.
//
// Deprecated: Use [Store.Start].
func (s *Store[T]) Create(ctx context.Context, data T) (*Session[T], error) {
	return s.Start(ctx, data)
}

// Save stores the changed fields of sess and extends its idle timeout, even if nothing has changed.
//
// Deprecated: Use [Session.Save].
func (s *Store[T]) Save(ctx context.Context, sess *Session[T]) error {
	if err := sess.Save(ctx); err != nil {
		return err
	}
	return sess.wrap("save", s.touch(ctx, sess))
}

// Update applies fn to the stored data of sess and extends its idle timeout.
//
// Deprecated: Use [Session.Update].
func (s *Store[T]) Update(ctx context.Context, sess *Session[T], fn func(*T) error) error {
	if err := sess.Update(ctx, fn); err != nil {
		return err
	}
	return sess.wrap("update", s.tryTouch(ctx, sess))
}

// Rotate replaces the token of sess, saves its changes and extends its idle timeout. It sets no cookie.
//
// Deprecated: Use [Session.Rotate] or [Manager.Rotate].
func (s *Store[T]) Rotate(ctx context.Context, sess *Session[T]) error {
	if err := sess.check(); err != nil {
		return sess.wrap("rotate", err)
	}
	if err := s.rotate(ctx, sess); err != nil {
		return sess.wrap("rotate", err)
	}
	return sess.wrap("rotate", s.tryTouch(ctx, sess))
}

// tryTouch renews sess after a write that the caller must not repeat.
func (s *Store[T]) tryTouch(ctx context.Context, sess *Session[T]) error {
	return s.tryRenewal(ctx, sess, time.Now(), func(ctx context.Context) error { return s.touch(ctx, sess) })
}

// Touch extends the idle timeout of the session with the given ID.
//
// Deprecated: Use [Store.Load], which checks the token.
func (s *Store[T]) Touch(ctx context.Context, id string) error {
	if !sessionfmt.IsID(id) {
		return wrap("touch", "", ErrNotFound)
	}
	return wrap("touch", s.db.key(id), s.touch(ctx, newSession(s, record{id: id})))
}

// Destroy ends the session with the given ID, if it exists. It returns ErrNotFound for a malformed ID.
//
// Deprecated: Use [Store.ByID] and [Session.End].
func (s *Store[T]) Destroy(ctx context.Context, id string) error {
	if !sessionfmt.IsID(id) {
		return wrap("destroy", "", ErrNotFound)
	}
	r, err := s.db.read(ctx, id)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return wrap("destroy", s.db.key(id), err)
	}
	return wrap("destroy", s.db.key(id), s.end(ctx, r, &credentials{anyUser: true}))
}

// DestroyAll is like EndAll, but also returns how many sessions it has ended.
//
// Deprecated: Use [Store.EndAll].
func (s *Store[T]) DestroyAll(ctx context.Context, user string, except ...string) (int, error) {
	if slices.ContainsFunc(except, func(id string) bool { return !sessionfmt.IsID(id) }) {
		return 0, wrap("destroy all", user, fmt.Errorf("%w: an exception is not the ID of a session", ErrNotFound))
	}
	n, err := s.endAll(ctx, user, except)
	return n, wrap("destroy all", user, err)
}

// Store returns the Store of m.
//
// Deprecated: Keep the Store that you passed to [NewManager].
func (m *Manager[T]) Store() *Store[T] { return m.store }

// Handler makes the session of each request available to Get.
//
// Deprecated: Use [Manager.Middleware].
func (m *Manager[T]) Handler(next http.Handler) http.Handler { return m.Middleware(next) }

// Logout ends the current session and clears its cookie.
//
// Deprecated: Use [Manager.End].
func (m *Manager[T]) Logout(w http.ResponseWriter, r *http.Request) error { return m.End(w, r) }

// LogoutOthers ends all other sessions of the current user, and returns how many.
//
// Deprecated: Use [Manager.EndOthers].
func (m *Manager[T]) LogoutOthers(r *http.Request) (int, error) {
	ctx := context.WithoutCancel(r.Context())
	sess, err := m.Get(ctx)
	if err != nil {
		return 0, err
	}
	return m.store.DestroyAll(ctx, sess.state.owner.user, sess.ID)
}
