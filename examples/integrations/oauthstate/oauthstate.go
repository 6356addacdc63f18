// Package oauthstate binds an OAuth or OpenID Connect callback to the browser that began the login.
package oauthstate

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net/http"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/session"
)

// An Attempt is a login in progress. Add the PKCE verifier and the nonce if you use them.
type Attempt struct {
	State string `redis:"state"`
}

// NewAttempts returns the Manager for login attempts. Wrap the callback in its Middleware.
//
// Its cookie has SameSite=None, so that browsers also send it with a POST from the provider's site
// (response_mode=form_post). The cookie needs HTTPS and belongs to one host, so Begin and Verify must
// run on the same host.
func NewAttempts(rdb redispatterns.Client) (*session.Manager[Attempt], error) {
	store, err := session.New[Attempt](rdb, &session.Options{Prefix: "session:oauth:", Lifetime: 10 * time.Minute})
	if err != nil {
		return nil, err
	}
	return session.NewManager(store, &session.ManagerOptions{Cookie: "__Host-oauth", SameSite: http.SameSiteNoneMode})
}

// Begin starts an attempt and returns the state parameter for the redirect to the provider. It replaces
// the previous attempt of the browser.
func Begin(attempts *session.Manager[Attempt], w http.ResponseWriter, r *http.Request) (string, error) {
	state := rand.Text()
	_, err := attempts.Start(w, r, Attempt{State: state})
	return state, err
}

// ErrState means that a callback is forged, repeated or too late.
var ErrState = errors.New("invalid OAuth state")

// Verify accepts the state of a callback once. It runs inside attempts.Middleware.
func Verify(attempts *session.Manager[Attempt], r *http.Request) error {
	state := []byte(r.FormValue("state"))
	sess, err := attempts.Get(r.Context())
	if err == nil {
		err = sess.Update(r.Context(), func(attempt *Attempt) error {
			if attempt.State == "" || subtle.ConstantTimeCompare(state, []byte(attempt.State)) != 1 {
				return ErrState
			}
			attempt.State = ""
			return nil
		})
	}
	if errors.Is(err, session.ErrNotFound) {
		return ErrState
	}
	return err
}
