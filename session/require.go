package session

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
)

// errMisconfigured is the error of middleware that rejects all requests because of a programming mistake.
var errMisconfigured = errors.New("session: every request is rejected")

// RequireUser is like Middleware, but admits only logged-in users: sessions whose
// [Options.UserField] is set. A guest counts as a missing session, by default status 401.
//
// Responses get "Cache-Control: private" unless that header is set. Set it to "no-store" for
// pages that the back button must not show after a logout.
//
// If the Store has no UserField, RequireUser fails closed. It passes an error that says so
// to [ManagerOptions.OnError], whose default logs it and responds with status 500.
func (m *Manager[T]) RequireUser(next http.Handler) http.Handler {
	if m.store.opts.UserField == "" {
		return m.misconfigured("RequireUser needs Options.UserField to tell users from guests")
	}
	return m.RequireFunc(func(T) bool { return true })(next)
}

// RequireFunc returns middleware for authorization, such as a check of roles. By default it
// responds with status 401 if there is no session, and with 403 if allow returns false. If
// [Options.UserField] is set, a guest counts as a missing session and allow is not called.
func (m *Manager[T]) RequireFunc(allow func(T) bool) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		if allow == nil {
			return m.misconfigured("the function of RequireFunc is nil")
		}
		return m.withSession(func(w http.ResponseWriter, r *http.Request, sess *Session[T]) {
			switch {
			case m.store.opts.UserField != "" && sess.state.owner.user == "":
				m.missing(w, r)
			case !allow(sess.Data):
				m.challenge(w, r, "insufficient_scope")
				m.opts.OnForbidden(w, r)
			default:
				next.ServeHTTP(w, r)
			}
		})
	}
}

// Require is like Middleware, but rejects requests without a session, by default with
// status 401.
//
// Warning: Require admits guests, such as a visitor whose session only holds a cart. To
// require a login, use [Manager.RequireUser].
func (m *Manager[T]) Require(next http.Handler) http.Handler {
	return m.withSession(func(w http.ResponseWriter, r *http.Request, _ *Session[T]) { next.ServeHTTP(w, r) })
}

// withSession calls serve for requests that have a session, and rejects the others.
func (m *Manager[T]) withSession(serve func(http.ResponseWriter, *http.Request, *Session[T])) http.Handler {
	return m.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h := w.Header(); h.Get("Cache-Control") == "" {
			h.Set("Cache-Control", "private") // many CDNs ignore Vary
		}
		switch sess, err := m.Get(r.Context()); {
		case err == nil:
			serve(w, r, sess)
		case errors.Is(err, ErrNotFound):
			m.missing(w, r)
		default:
			m.opts.OnError(w, r, err)
		}
	}))
}

func (m *Manager[T]) misconfigured(reason string) http.Handler {
	err := fmt.Errorf("%w: %s", errMisconfigured, reason)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.opts.OnError(w, r, err) })
}

func (m *Manager[T]) missing(w http.ResponseWriter, r *http.Request) {
	m.challenge(w, r, "invalid_token")
	m.opts.OnMissing(w, r)
}

// challenge sets WWW-Authenticate as in RFC 6750, section 3: only a request that has sent a bearer
// token gets an error code.
func (m *Manager[T]) challenge(w http.ResponseWriter, r *http.Request, code string) {
	if !m.opts.Bearer {
		return
	}
	challenge := `Bearer realm="session"`
	if token, ok := bearerToken(r); ok && token != "" {
		challenge += `, error="` + code + `"`
	}
	w.Header().Set("WWW-Authenticate", challenge)
}

// logAndReject is the default of ManagerOptions.OnError.
func (m *Manager[T]) logAndReject(w http.ResponseWriter, r *http.Request, err error) {
	status := http.StatusServiceUnavailable
	if errors.Is(err, errMisconfigured) {
		status = http.StatusInternalServerError
	}
	if !errors.Is(err, context.Canceled) { // a client that hangs up is not a failure
		m.log.Log(r.Context(), slog.LevelError, "session: request rejected", "status", status, "err", err)
	}
	respond(w, status)
}
