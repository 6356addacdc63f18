package session

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redispatterns/redispatterns/internal/logging"
)

// A Manager connects a Store to HTTP cookies. It is safe for concurrent use.
//
// Start, GetOrStart, Remember, Rotate, End and EndAll set a cookie. Call them before
// writing the response.
type Manager[T any] struct {
	store  *Store[T]
	opts   ManagerOptions
	cookie http.Cookie // without a value
	log    *logging.Throttle
}

// NewManager returns a Manager for the sessions of store.
func NewManager[T any](store *Store[T], opts *ManagerOptions) (*Manager[T], error) {
	if store == nil {
		return nil, errors.New("session: new manager: the store is nil")
	}
	o := opts.withDefaults()
	cookie, err := o.cookie()
	if err != nil {
		return nil, wrap("new manager", "", err)
	}
	if o.Persistent {
		cookie.MaxAge = int(min(max(store.opts.Lifetime/time.Second, 1), math.MaxInt32))
	}
	m := &Manager[T]{store: store, opts: o, cookie: cookie, log: new(logging.Throttle)}
	if o.OnError == nil {
		m.opts.OnError = m.logAndReject
	}
	return m, nil
}

// A visit is the context of a request, with what is known about its session.
type visit[T any] struct {
	context.Context
	manager *Manager[T]
	request *http.Request

	passive  atomic.Bool // loading does not renew
	starting sync.Mutex  // held by GetOrStart, so that a request starts one session

	mu       sync.Mutex
	loaded   bool
	sess     *Session[T] // nil if there is none
	failed   error       // of the last attempt to load it
	failedAt time.Time
}

// Value returns the visit itself for its Manager.
func (v *visit[T]) Value(key any) any {
	if key == any(v.manager) {
		return v
	}
	return v.Context.Value(key)
}

// String returns a name, as contexts of the standard library do. Otherwise %s would print the cookie.
func (v *visit[T]) String() string { return "session.Middleware" }

func (v *visit[T]) set(sess *Session[T]) {
	if sess != nil {
		sess.own.managed = true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.loaded, v.sess = true, sess
}

// visitOf returns the visit that r belongs to, or a new one if r did not pass through Middleware.
func (m *Manager[T]) visitOf(r *http.Request) *visit[T] {
	if v, ok := r.Context().Value(m).(*visit[T]); ok {
		return v
	}
	return &visit[T]{Context: r.Context(), manager: m, request: r}
}

// Middleware makes the session of each request available to Get. It contacts Redis only
// if Get is called.
func (m *Manager[T]) Middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, ok := r.Context().Value(m).(*visit[T]); ok {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Add("Vary", "Cookie")
		if m.opts.Bearer {
			w.Header().Add("Vary", "Authorization")
		}
		inner := r.WithContext(m.visitOf(r))
		// A logger outside may read the pattern, and the server deletes the files of the form.
		defer func() { r.Pattern, r.MultipartForm = inner.Pattern, inner.MultipartForm }()
		next.ServeHTTP(w, inner)
	})
}

// Passive is like Middleware, but Get does not extend the idle timeout. Use it for routes
// that a page polls, so that an open tab does not keep its user logged in. It may be inside
// Middleware, but must be outside whatever loads the session: Passive(RequireUser(next)).
func (m *Manager[T]) Passive(next http.Handler) http.Handler {
	return m.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.visitOf(r).passive.Store(true)
		next.ServeHTTP(w, r)
	}))
}

// GetOrStart returns the session of the current request. If there is none, it starts a
// guest's session with the zero T and sets its cookie, for a cart or a flash message. If
// Redis is unavailable, it returns the error and leaves the cookie alone.
func (m *Manager[T]) GetOrStart(w http.ResponseWriter, r *http.Request) (*Session[T], error) {
	v := m.visitOf(r)
	v.starting.Lock()
	defer v.starting.Unlock()
	sess, err := m.get(r.Context(), v)
	if !errors.Is(err, ErrNotFound) {
		return sess, err
	}
	var guest T
	return m.Start(w, r, guest)
}

// Get returns the session of the current request. All calls in a request return the
// same one.
func (m *Manager[T]) Get(ctx context.Context) (*Session[T], error) {
	v, ok := ctx.Value(m).(*visit[T])
	if !ok {
		return nil, errors.New("session: get: the request did not pass through Manager.Middleware")
	}
	return m.get(ctx, v)
}

func (m *Manager[T]) get(ctx context.Context, v *visit[T]) (*Session[T], error) {
	began := time.Now()
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.loaded {
		if v.failedAt.After(began) { // otherwise concurrent calls would time out one after the other
			return nil, v.failed
		}
		if err := m.load(ctx, v); err != nil {
			if ctx.Err() == nil {
				v.failed, v.failedAt = err, time.Now()
			}
			return nil, err
		}
	}
	if v.sess == nil {
		return nil, wrap("get", "", ErrNotFound)
	}
	return v.sess, nil
}

// load loads the session of a request, if it has one. The caller holds v.mu.
func (m *Manager[T]) load(ctx context.Context, v *visit[T]) error {
	load := m.store.Load
	if v.passive.Load() {
		load = m.store.Peek
	}
	for _, token := range m.tokens(v.request) {
		sess, err := load(ctx, token)
		if err == nil {
			sess.own.managed = true
			v.sess = sess
			break
		}
		if !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	v.loaded = true
	return nil
}

// maxTokens limits what a request with many cookies of the same name costs.
const maxTokens = 4

// tokens returns the tokens of a request. There can be several, because browsers send all cookies
// of a name whose path and domain match.
func (m *Manager[T]) tokens(r *http.Request) []string {
	if token, ok := bearerToken(r); ok && m.opts.Bearer {
		return []string{token}
	}
	var tokens []string
	for _, c := range r.CookiesNamed(m.opts.Cookie) {
		if _, _, ok := splitToken(c.Value); ok && len(tokens) < maxTokens && !slices.Contains(tokens, c.Value) {
			tokens = append(tokens, c.Value)
		}
	}
	return tokens
}

func bearerToken(r *http.Request) (token string, ok bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimSpace(token), strings.EqualFold(scheme, "Bearer")
}

// Start begins a session and sets its cookie: the login. The previous session of the
// browser ends. To keep a part of its data, such as a cart, copy it into data.
func (m *Manager[T]) Start(w http.ResponseWriter, r *http.Request, data T) (*Session[T], error) {
	return m.start(w, r, data, times{idle: m.store.opts.IdleTimeout, lifetime: m.store.opts.Lifetime}, false)
}

// Remember is like Start, but the session continues after the browser is closed:
// "remember me". It lasts until it has not been used for the duration idle, and at most
// 400 days. This replaces the timeouts of the Store.
func (m *Manager[T]) Remember(w http.ResponseWriter, r *http.Request, data T, idle time.Duration) (*Session[T], error) {
	if err := checkDuration("idle", idle); err != nil {
		return nil, wrap("remember", "", err)
	}
	return m.start(w, r, data, times{idle: idle, lifetime: maxCookieAge}, true)
}

func (m *Manager[T]) start(w http.ResponseWriter, r *http.Request, data T, t times, remember bool) (*Session[T], error) {
	v := m.visitOf(r)
	previous, err := m.presented(r.Context(), v)
	if err != nil {
		return nil, wrap("start", "", err)
	}
	sess, err := m.store.login(r.Context(), data, t, remember, previous)
	if err != nil {
		return nil, wrap("start", "", err)
	}
	v.set(sess)
	m.setCookie(w, sess)
	return sess, nil
}

// presented returns the sessions that a request can open, even those whose data no longer fits T.
func (m *Manager[T]) presented(ctx context.Context, v *visit[T]) ([]record, error) {
	var found []record
	v.mu.Lock()
	if v.sess != nil { // another request may have replaced its token since it was loaded
		found = append(found, v.sess.own.record)
	}
	v.mu.Unlock()
	for _, token := range m.tokens(v.request) {
		id, _, _ := splitToken(token)
		if slices.ContainsFunc(found, func(r record) bool { return r.id == id }) {
			continue
		}
		r, err := m.store.open(ctx, token)
		if err == nil {
			found = append(found, r)
		} else if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	return found, nil
}

// endPresented ends the sessions that a request can open, or all sessions of their users.
func (m *Manager[T]) endPresented(ctx context.Context, v *visit[T], all bool) error {
	found, err := m.presented(ctx, v)
	if err != nil {
		return err
	}
	for _, r := range found {
		// Without UserField, endAll returns an error.
		if user := r.owner.user; all && (user != "" || m.store.opts.UserField == "") {
			// The user's own session is the last to end, and can repeat this after an error.
			if _, err := m.store.endAll(ctx, user, []string{r.id}); err != nil {
				return err
			}
		}
		if err := m.store.end(ctx, r); err != nil {
			return err
		}
	}
	v.set(nil)
	return nil
}

// Rotate replaces the token and the cookie of the current session. Call it when the
// user gains privileges.
func (m *Manager[T]) Rotate(w http.ResponseWriter, r *http.Request) (*Session[T], error) {
	sess, err := m.get(r.Context(), m.visitOf(r))
	if err != nil {
		return nil, err
	}
	if err := m.store.rotate(r.Context(), sess); err != nil {
		return nil, wrap("rotate", m.store.db.key(sess.ID), err)
	}
	m.setCookie(w, sess)
	return sess, nil
}

// End ends the current session and clears its cookie: the logout. Without a session it
// does nothing. After an error the cookie is cleared, but the session may last until it
// expires.
func (m *Manager[T]) End(w http.ResponseWriter, r *http.Request) error {
	return wrap("end", "", m.logout(w, r, false))
}

// EndAll ends all sessions of the current user: "log out everywhere". After an error the cookie
// remains, so the user can try again.
func (m *Manager[T]) EndAll(w http.ResponseWriter, r *http.Request) error {
	return wrap("end all", "", m.logout(w, r, true))
}

func (m *Manager[T]) logout(w http.ResponseWriter, r *http.Request, all bool) error {
	err := m.endPresented(context.WithoutCancel(r.Context()), m.visitOf(r), all) // even if the client hangs up
	if err == nil || !all {
		m.clearCookie(w)
	}
	return err
}

// EndOthers ends all other sessions of the current user, for example after a change of
// password.
func (m *Manager[T]) EndOthers(ctx context.Context) error {
	sess, err := m.Get(ctx)
	if err != nil {
		return err
	}
	return m.store.EndAll(ctx, sess.own.owner.user, sess.ID)
}

// EndByID ends the session with the given ID if it belongs to the current user.
// Otherwise it returns ErrNotFound.
func (m *Manager[T]) EndByID(ctx context.Context, id string) error {
	sess, err := m.Get(ctx)
	if err != nil {
		return err
	}
	if !isID(id) {
		return wrap("end by ID", "", ErrNotFound)
	}
	return wrap("end by ID", m.store.db.key(id), m.endByID(ctx, sess.own.owner.user, id))
}

func (m *Manager[T]) endByID(ctx context.Context, user, id string) error {
	r, err := m.store.db.read(ctx, id)
	if err != nil {
		return err
	}
	if m.store.opts.UserField == "" || user == "" || r.owner.user != user {
		return ErrNotFound
	}
	_, err = m.store.endThose(ctx, Ended, user, []string{id}, nil)
	return err
}

// List returns the sessions of the current user, oldest first: "your devices".
func (m *Manager[T]) List(ctx context.Context) ([]*Session[T], error) {
	sess, err := m.Get(ctx)
	if err != nil {
		return nil, err
	}
	return m.store.List(ctx, sess.own.owner.user)
}
