package sessionadapters_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"testing"
	"time"

	gorilla "github.com/gorilla/sessions"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// This file follows the section "From gorilla/sessions" of docs/migrating.md, with gorilla's CookieStore.

type member struct {
	UserID int64 `redis:"user_id"`
}

// adoptSCS logs in visitors who have only an scs session. oldUser returns their user ID or 0,
// for example with scs's GetInt64(r.Context(), "user_id").
func adoptSCS(sessions *session.Manager[member], oldUser func(*http.Request) int64, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := oldUser(r); id != 0 {
			_, err := sessions.Get(r.Context())
			if errors.Is(err, session.ErrNotFound) {
				_, err = sessions.Start(w, r, member{UserID: id})
			}
			if err != nil {
				slog.ErrorContext(r.Context(), "adopt an scs session", "err", err)
				http.Error(w, "try again later", http.StatusServiceUnavailable)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

const maxAge = 30 * 24 * time.Hour // the default of a CookieStore

// A migration is a site that is moving from gorilla/sessions. Its only user is 42.
type migration struct {
	http.Handler
	loggedOutEverywhere map[int64]bool // stands for the application's database
}

func newMigration(t *testing.T, s *redistest.Server) migration {
	cookies := gorilla.NewCookieStore([]byte("a key that only this test knows."))
	store, err := session.New[member](s.Client(t), &session.Options{UserField: "user_id"})
	require.NoError(t, err)
	sessions, err := session.NewManager(store, nil)
	require.NoError(t, err)
	m, mux := migration{loggedOutEverywhere: map[int64]bool{}}, http.NewServeMux()

	oldSession := func(r *http.Request) *gorilla.Session {
		old, _ := cookies.Get(r, "old") // an invalid cookie gives an empty session
		return old
	}
	oldUser := func(r *http.Request) int64 {
		id, _ := oldSession(r).Values["user_id"].(int64)
		if m.loggedOutEverywhere[id] {
			return 0
		}
		return id
	}
	mux.HandleFunc("/old-login", func(w http.ResponseWriter, r *http.Request) {
		old := oldSession(r)
		old.Values["user_id"] = int64(42)
		require.NoError(t, old.Save(r, w))
	})
	mux.HandleFunc("/login", func(w http.ResponseWriter, r *http.Request) {
		_, err := sessions.Start(w, r, member{UserID: 42})
		require.NoError(t, err)
	})
	mux.HandleFunc("/remember", func(w http.ResponseWriter, r *http.Request) {
		_, err := sessions.Remember(w, r, member{UserID: 42}, maxAge)
		require.NoError(t, err)
	})
	mux.HandleFunc("/guest", func(w http.ResponseWriter, r *http.Request) {
		_, err := sessions.GetOrStart(w, r)
		require.NoError(t, err)
	})
	mux.HandleFunc("/logout", func(w http.ResponseWriter, r *http.Request) {
		old := oldSession(r)
		old.Options.MaxAge = -1
		require.NoError(t, errors.Join(old.Save(r, w), sessions.End(w, r)))
	})
	mux.HandleFunc("/end-all", func(w http.ResponseWriter, r *http.Request) { require.NoError(t, sessions.EndAll(w, r)) })
	mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) {
		sess, err := sessions.Get(r.Context())
		if errors.Is(err, session.ErrNotFound) {
			fmt.Fprint(w, "nobody")
			return
		}
		require.NoError(t, err)
		fmt.Fprint(w, sess.Data.UserID)
	})
	m.Handler = sessions.Middleware(adoptSCS(sessions, oldUser, mux))
	return m
}

// newDevice returns a function that visits paths like a browser, and returns the last response.
func (m migration) newDevice(t *testing.T) func(paths ...string) *httptest.ResponseRecorder {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	return func(paths ...string) (w *httptest.ResponseRecorder) {
		for _, path := range paths {
			r := httptest.NewRequest(http.MethodGet, "https://example.com"+path, nil)
			for _, cookie := range jar.Cookies(r.URL) {
				r.AddCookie(cookie)
			}
			w = httptest.NewRecorder()
			m.ServeHTTP(w, r)
			jar.SetCookies(r.URL, w.Result().Cookies())
		}
		return w
	}
}

func TestGorillaLoginIsAdoptedUntilLogout(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		visit := newMigration(t, s).newDevice(t)
		require.Equal(t, "nobody", visit("/me").Body.String())
		require.Equal(t, "42", visit("/old-login", "/me").Body.String())
		redistest.Sleep(maxAge - time.Hour)
		require.Equal(t, "42", visit("/me").Body.String(), "the login lasts as long as it would have")
		require.Equal(t, "nobody", visit("/logout", "/me").Body.String())
	})
}

func TestGorillaCookieAfterEndAll(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		m := newMigration(t, s)
		laptop, phone, unused := m.newDevice(t), m.newDevice(t), m.newDevice(t)
		unused("/old-login")
		phone("/old-login", "/me")
		laptop("/old-login", "/end-all")
		require.Equal(t, "42", phone("/me").Body.String(), "EndAll alone does not reach the old cookie")

		m.loggedOutEverywhere[42] = true
		laptop("/login", "/end-all")
		require.Equal(t, "nobody", laptop("/me").Body.String())
		require.Equal(t, "nobody", phone("/me").Body.String())
		require.Equal(t, "nobody", unused("/me").Body.String(), "a device that was never adopted")
		require.Equal(t, "42", phone("/login", "/me").Body.String())
	})
}

func TestRememberReplacesGorillaMaxAge(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		m := newMigration(t, s)
		old, remembered, started := m.newDevice(t), m.newDevice(t), m.newDevice(t)
		require.EqualValues(t, maxAge.Seconds(), old("/old-login").Result().Cookies()[0].MaxAge)
		require.Positive(t, remembered("/remember").Result().Cookies()[0].MaxAge, "the cookie is persistent")
		started("/login")
		redistest.Sleep(maxAge - time.Hour)
		require.Equal(t, "nobody", started("/me").Body.String())
		require.Equal(t, "42", remembered("/me").Body.String())
		redistest.Sleep(maxAge + time.Hour)
		require.Equal(t, "nobody", remembered("/me").Body.String())
	})
}

func TestStartReplacesGorillaSaveAtLogin(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		m := newMigration(t, s)
		visit := m.newDevice(t)
		before := visit("/guest").Result().Cookies()
		require.Equal(t, "42", visit("/login", "/me").Body.String())
		body, _ := get(t, m, "/me", before)
		require.Equal(t, "nobody", body, "the token from before the login")
	})
}
