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

// A requestState is the context of a request. It caches the session for one Manager.
type requestState[T any] struct {
	context.Context
	manager *Manager[T]
	request *http.Request

	passive  atomic.Bool // whether loading skips the renewal
	starting sync.Mutex  // the lock of GetOrStart, so that a request starts one session

	mu       loadLock // the lock of the fields below, held during a load
	loaded   bool
	sess     *Session[T] // the session, or nil if there is none
	failed   error       // the error of the last failed load
	failedAt time.Time
	first    loadContext // the context of the first load, embedded to save an allocation
}

// Value returns req itself for its Manager.
func (req *requestState[T]) Value(key any) any {
	if key == any(req.manager) {
		return req
	}
	return req.Context.Value(key)
}

// String returns a name, as contexts of the standard library do. Otherwise %s would print the cookie.
func (req *requestState[T]) String() string { return "session.Middleware" }

func (req *requestState[T]) set(sess *Session[T]) {
	if sess != nil {
		sess.state.managed = true
	}
	req.mu.Lock()
	defer req.mu.Unlock()
	req.loaded, req.sess = true, sess
}

// stateOf returns the requestState of r, or a new one if r did not pass through Middleware.
func (m *Manager[T]) stateOf(r *http.Request) *requestState[T] {
	if req, ok := r.Context().Value(m).(*requestState[T]); ok {
		return req
	}
	return &requestState[T]{Context: r.Context(), manager: m, request: r}
}

// newLoadContext returns the context for a load. The caller holds req.mu.
func (req *requestState[T]) newLoadContext(ctx context.Context) context.Context {
	l := &req.first
	if l.Context != nil { // an abandoned command of the first load may still read its context
		l = new(loadContext)
	}
	l.Context, l.lock = ctx, &req.mu
	return l
}

var errLoading = errors.New("session: get: the session is still being loaded")

func (m *Manager[T]) get(ctx context.Context, req *requestState[T]) (*Session[T], error) {
	var waitingSince time.Time
	locked := req.mu.TryLock()
	if !locked {
		waitingSince = time.Now()
		locked = req.mu.lockUnlessDeadlock(ctx)
	}
	if !locked {
		return nil, errLoading
	}
	defer req.mu.Unlock()
	if !req.loaded {
		// Calls that waited for a load share its failure. Otherwise they would time out one after the other.
		if !waitingSince.IsZero() && req.failedAt.After(waitingSince) {
			return nil, req.failed
		}
		if err := m.load(req.newLoadContext(ctx), req); err != nil {
			if ctx.Err() == nil {
				req.failed, req.failedAt = err, time.Now()
			}
			return nil, err
		}
	}
	if req.sess == nil {
		return nil, wrap("get", "", ErrNotFound)
	}
	return req.sess, nil
}

// load loads the session of a request, if it has one. The caller holds req.mu.
func (m *Manager[T]) load(ctx context.Context, req *requestState[T]) error {
	load := m.store.Load
	if req.passive.Load() {
		load = m.store.Peek
	}
	var buffer [maxTokens]string
	for _, token := range m.appendTokens(buffer[:0], req.request) {
		sess, err := load(ctx, token)
		if err == nil {
			sess.state.managed = true
			req.sess = sess
			break
		}
		if !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	req.loaded = true
	return nil
}

// A presentedSession is a stored session with the credentials that a request has for it.
type presentedSession struct {
	record
	creds *credentials
}

// presented returns the sessions that a request can open, even those whose data no longer fits T.
func (m *Manager[T]) presented(ctx context.Context, req *requestState[T]) ([]presentedSession, error) {
	var found []presentedSession
	req.mu.Lock()
	if req.sess != nil { // another request may have replaced its token since it was loaded
		found = append(found, presentedSession{req.sess.state.record, req.sess.state.creds})
	}
	req.mu.Unlock()
	for _, token := range m.appendTokens(nil, req.request) {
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
