package session

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A visit is the context of a request, with what is known about its session.
type visit[T any] struct {
	context.Context
	manager *Manager[T]
	request *http.Request

	passive  atomic.Bool // loading does not renew
	starting sync.Mutex  // held by GetOrStart, so that a request starts one session

	mu       loadLock
	loaded   bool
	sess     *Session[T] // nil if there is none
	failed   error       // of the last attempt to load it
	failedAt time.Time
	first    loadContext // the context of the first load, which so costs no allocation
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

// markLoading returns the context for a load. The caller holds v.mu.
func (v *visit[T]) markLoading(ctx context.Context) context.Context {
	l := &v.first
	if l.Context != nil { // an abandoned command of the first load may still read its context
		l = new(loadContext)
	}
	l.Context, l.lock = ctx, &v.mu
	return l
}

var errLoading = errors.New("session: get: the session is still being loaded")

func (m *Manager[T]) get(ctx context.Context, v *visit[T]) (*Session[T], error) {
	var waitingSince time.Time
	if !v.mu.TryLock() {
		waitingSince = time.Now()
		if !v.mu.lockUnlessDeadlock(ctx) {
			return nil, errLoading
		}
	}
	defer v.mu.Unlock()
	if !v.loaded {
		// Calls that waited for a load share its failure. Otherwise they would time out one after the other.
		if !waitingSince.IsZero() && v.failedAt.After(waitingSince) {
			return nil, v.failed
		}
		if err := m.load(v.markLoading(ctx), v); err != nil {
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
	var buffer [maxTokens]string
	for _, token := range m.appendTokens(buffer[:0], v.request) {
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

// A presentedSession is a stored session with the credentials that a request has for it.
type presentedSession struct {
	record
	creds *credentials
}

// presented returns the sessions that a request can open, even those whose data no longer fits T.
func (m *Manager[T]) presented(ctx context.Context, v *visit[T]) ([]presentedSession, error) {
	var found []presentedSession
	v.mu.Lock()
	if v.sess != nil { // another request may have replaced its token since it was loaded
		found = append(found, presentedSession{v.sess.own.record, v.sess.own.creds})
	}
	v.mu.Unlock()
	for _, token := range m.appendTokens(nil, v.request) {
		id, _, _ := splitToken(token)
		if slices.ContainsFunc(found, func(p presentedSession) bool { return p.id == id }) {
			continue
		}
		r, err := m.store.open(ctx, token)
		if err == nil {
			found = append(found, presentedSession{r, new(tokenCredentials(token, r.owner.user))})
		} else if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	return found, nil
}

// maxTokens limits what a request with many cookies of the same name costs.
const maxTokens = 4

// appendTokens appends the tokens of a request to an empty slice. There can be several, because
// browsers send all cookies of a name whose path and domain match.
func (m *Manager[T]) appendTokens(tokens []string, r *http.Request) []string {
	if m.opts.Bearer {
		if token, ok := bearerToken(r); ok {
			return append(tokens, token)
		}
	}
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
