package oauthstate_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/examples/integrations/oauthstate"
	"github.com/redispatterns/redispatterns/session"
)

// This file has the code of the section on OAuth in docs/sessions.md.

type User struct {
	ID int64 `redis:"user_id"`
}

// config stands for an oauth2.Config.
type config struct{}

func (config) AuthCodeURL(state string) string {
	return "https://provider.test/authorize?state=" + state
}

var provider config

func exchangeCode(_ context.Context, code string) (User, error) {
	if code != "granted" {
		return User{}, errors.New("unknown code")
	}
	return User{ID: 42}, nil
}

func fail(w http.ResponseWriter, _ *http.Request, err error) {
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}

func newSessions(rdb redispatterns.Client) (*session.Manager[User], error) {
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		return nil, err
	}
	sessions, err := session.NewManager(store, &session.ManagerOptions{Domain: "example.com"})
	return sessions, err
}

func newLoginService(rdb redispatterns.Client, sessions *session.Manager[User]) (http.Handler, error) {
	mux := http.NewServeMux()
	attempts, err := oauthstate.NewAttempts(rdb)
	if err != nil {
		return nil, err
	}
	mux.HandleFunc("GET /oauth/login", func(w http.ResponseWriter, r *http.Request) {
		state, err := oauthstate.Begin(attempts, w, r)
		if err != nil {
			fail(w, r, err)
			return
		}
		http.Redirect(w, r, provider.AuthCodeURL(state), http.StatusSeeOther)
	})
	mux.HandleFunc("/oauth/callback", func(w http.ResponseWriter, r *http.Request) {
		err := oauthstate.Verify(attempts, r)
		if errors.Is(err, oauthstate.ErrState) || r.FormValue("code") == "" { // no code if the user canceled
			http.Error(w, "please log in again", http.StatusBadRequest)
			return
		}
		var user User
		if err == nil {
			user, err = exchangeCode(r.Context(), r.FormValue("code"))
		}
		if err == nil {
			_, err = sessions.Start(w, r, user)
		}
		if err != nil {
			fail(w, r, err)
			return
		}
		http.Redirect(w, r, "https://app.example.com/", http.StatusSeeOther)
	})
	csrf := http.NewCrossOriginProtection()
	csrf.AddInsecureBypassPattern("POST /oauth/callback") // the state protects it
	return csrf.Handler(sessions.Middleware(attempts.Middleware(mux))), nil
}

func TestLoginAcrossSubdomains(t *testing.T) {
	rdb := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
	defer rdb.Close()
	ofLogin, err := newSessions(rdb)
	require.NoError(t, err)
	loginService, err := newLoginService(rdb, ofLogin)
	require.NoError(t, err)
	ofApp, err := newSessions(rdb)
	require.NoError(t, err)
	app := ofApp.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sess, err := ofApp.Get(r.Context()); err == nil {
			fmt.Fprint(w, "user ", sess.Data.ID)
		}
	}))

	for _, method := range []string{http.MethodGet, http.MethodPost} {
		jar, err := cookiejar.New(nil)
		require.NoError(t, err)
		send := func(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
			for _, cookie := range jar.Cookies(r.URL) {
				r.AddCookie(cookie)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			jar.SetCookies(r.URL, w.Result().Cookies())
			return w
		}
		get := func(address string) *http.Request { return httptest.NewRequest(http.MethodGet, address, nil) }
		begin := func() (state string) {
			toProvider, err := url.Parse(send(loginService, get("https://auth.example.com/oauth/login")).Header().Get("Location"))
			require.NoError(t, err)
			return toProvider.Query().Get("state")
		}
		answer := "code=granted"
		callback := func(host, state string) *httptest.ResponseRecorder {
			address, form := "https://"+host+"/oauth/callback", answer+"&state="+state
			r := get(address + "?" + form)
			if method == http.MethodPost {
				r = httptest.NewRequest(method, address, strings.NewReader(form))
				r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			}
			r.Header.Set("Sec-Fetch-Site", "cross-site")
			return send(loginService, r)
		}

		require.Equal(t, http.StatusUnauthorized, send(app, get("https://app.example.com/")).Code)
		answer = "error=access_denied"
		require.Equal(t, http.StatusBadRequest, callback("auth.example.com", begin()).Code, "canceling is not an outage")
		answer = "code=granted"
		state := begin()
		require.Equal(t, http.StatusBadRequest, callback("auth.example.com", "another").Code)
		require.Equal(t, http.StatusBadRequest, callback("app.example.com", state).Code, "both routes must be on one host")
		toApp := callback("auth.example.com", state).Header().Get("Location")
		require.Equal(t, "user 42", send(app, get(toApp)).Body.String(), method)
		require.Equal(t, "user 42", send(app, get("https://shop.example.com/")).Body.String(), method)
		require.Equal(t, http.StatusBadRequest, callback("auth.example.com", state).Code, "the state is valid once")
	}
}
