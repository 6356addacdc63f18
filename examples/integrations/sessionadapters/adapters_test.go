package sessionadapters_test

import (
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/alexedwards/scs/v2"
	"github.com/gorilla/sessions"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/integrations/sessionadapters"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestMain(m *testing.M) { redistest.Main(m) }

var (
	_ scs.CtxStore   = (*sessionadapters.SCS)(nil)
	_ sessions.Store = (*sessionadapters.Gorilla)(nil)
)

// scs.New starts a goroutine, so manager is created before TestMain counts goroutines.
var manager = scs.New()

func get(t *testing.T, h http.Handler, path string, cookies []*http.Cookie) (string, []*http.Cookie) {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for _, c := range cookies {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	require.Equal(t, http.StatusOK, w.Code, w.Body.String())
	if set := w.Result().Cookies(); len(set) > 0 {
		cookies = set
	}
	return w.Body.String(), cookies
}

func TestSCS(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store, err := sessionadapters.NewSCS(c)
		require.NoError(t, err)
		m := *manager
		m.Store = store
		mux := http.NewServeMux()
		mux.HandleFunc("/login", func(_ http.ResponseWriter, r *http.Request) { m.Put(r.Context(), "username", "tanaka") })
		mux.HandleFunc("/visit", func(_ http.ResponseWriter, r *http.Request) { m.Put(r.Context(), "n", m.GetInt(r.Context(), "n")+1) })
		mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, m.GetString(r.Context(), "username"), m.GetInt(r.Context(), "n"))
		})
		mux.HandleFunc("/logout", func(_ http.ResponseWriter, r *http.Request) { _ = m.Destroy(r.Context()) })
		h := m.LoadAndSave(mux)
		_, cookies := get(t, h, "/login", nil)
		_, cookies = get(t, h, "/visit", cookies)
		_, cookies = get(t, h, "/visit", cookies)
		text, _ := get(t, h, "/me", cookies)
		require.Equal(t, "tanaka2", text)
		for _, key := range c.Keys(context.Background(), "*").Val() {
			require.NotContains(t, key, cookies[0].Value, "the token is not in Redis")
		}
		_, _ = get(t, h, "/logout", cookies)
		text, _ = get(t, h, "/me", cookies)
		require.Equal(t, "0", text)
		require.Empty(t, c.Keys(context.Background(), "*").Val())
	})
}

// TestSCSExpiry checks that a session expires when scs says so. Each request can change that.
func TestSCSExpiry(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	store, err := sessionadapters.NewSCS(s.Client(t))
	require.NoError(t, err)
	find := func(want string) {
		t.Helper()
		data, found, err := store.Find("token")
		require.NoError(t, err)
		require.Equal(t, want != "", found)
		require.Equal(t, want, string(data))
	}
	find("")
	require.NoError(t, store.Commit("token", []byte("1"), time.Now().Add(time.Hour)))
	require.NoError(t, store.Commit("token", []byte("2"), time.Now().Add(time.Hour)))
	s.Advance(t, 50*time.Minute)
	find("2")
	require.NoError(t, store.Commit("token", []byte("3"), time.Now().Add(time.Hour)))
	s.Advance(t, 50*time.Minute)
	find("3")
	s.Advance(t, 10*time.Minute)
	find("")
	require.NoError(t, store.Commit("token", []byte("4"), time.Now().Add(time.Hour)))
	require.NoError(t, store.Commit("token", []byte("5"), time.Now()))
	find("")
}

// TestSCSManager has the cases of scs' own tests that depend on the store: a new token, the timeouts, and cookies that
// last.
func TestSCSManager(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		store, err := sessionadapters.NewSCS(s.Client(t))
		require.NoError(t, err)
		m := *manager
		m.Store, m.IdleTimeout, m.Lifetime, m.Cookie.Persist = store, 10*time.Minute, time.Hour, false
		mux := http.NewServeMux()
		mux.HandleFunc("/login", func(_ http.ResponseWriter, r *http.Request) { m.Put(r.Context(), "username", "tanaka") })
		mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, m.GetString(r.Context(), "username")) })
		mux.HandleFunc("/renew", func(_ http.ResponseWriter, r *http.Request) { require.NoError(t, m.RenewToken(r.Context())) })
		mux.HandleFunc("/remember", func(_ http.ResponseWriter, r *http.Request) { m.RememberMe(r.Context(), true) })
		h := m.LoadAndSave(mux)
		requireUser := func(want string, cookies []*http.Cookie) {
			t.Helper()
			text, _ := get(t, h, "/me", cookies)
			require.Equal(t, want, text)
		}

		_, first := get(t, h, "/login", nil)
		require.Zero(t, first[0].MaxAge)
		_, renewed := get(t, h, "/renew", first)
		require.NotEqual(t, first[0].Value, renewed[0].Value)
		requireUser("", first)
		requireUser("tanaka", renewed)
		_, lasting := get(t, h, "/remember", renewed)
		require.Positive(t, lasting[0].MaxAge)

		_, unused := get(t, h, "/login", nil)
		for range 11 {
			redistest.Sleep(5 * time.Minute)
			requireUser("tanaka", renewed)
		}
		requireUser("", unused)
		redistest.Sleep(5 * time.Minute)
		requireUser("", renewed)
	})
}

type flash struct{ Text string }

// TestGorillaStore has the cases of gorilla's own tests that a store must pass.
func TestGorillaStore(t *testing.T) {
	t.Parallel()
	gob.Register(flash{})
	inner, err := session.New[sessionadapters.GorillaRecord](redistest.Mini(t).Client(t), nil)
	require.NoError(t, err)
	store := &sessionadapters.Gorilla{Store: inner, Options: sessions.Options{Path: "/"}}
	request := func(cookies ...*http.Cookie) (*http.Request, *httptest.ResponseRecorder, *sessions.Session) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		for _, c := range cookies {
			r.AddCookie(c)
		}
		sess, err := store.Get(r, "sid")
		require.NoError(t, err)
		return r, httptest.NewRecorder(), sess
	}

	r, w, sess := request()
	require.True(t, sess.IsNew)
	require.Empty(t, sess.Flashes())
	sess.AddFlash("foo")
	sess.AddFlash(flash{"bar"})
	sess.AddFlash("baz", "other key")
	require.NoError(t, sessions.Save(r, w))
	again, err := store.Get(r.WithContext(r.Context()), "sid")
	require.NoError(t, err)
	require.Same(t, sess, again, "a copy of the request has the same session")
	_, err = store.Get(r, "s:d")
	require.ErrorContains(t, err, "invalid character in cookie name")

	r, w, sess = request(w.Result().Cookies()...)
	require.False(t, sess.IsNew)
	require.Equal(t, []any{"foo", flash{"bar"}}, sess.Flashes())
	require.Empty(t, sess.Flashes(), "a flash is read once")
	require.Equal(t, []any{"baz"}, sess.Flashes("other key"))
	store.Options.Path = "/later"
	require.Equal(t, "/", sess.Options.Path, "each session has its own options")
	sess.Values["big"] = make([]byte, 1<<20)
	require.ErrorIs(t, sess.Save(r, w), session.ErrTooLarge)

	sess = sessions.NewSession(store, "sid") // which has no options
	sess.Values["x"] = "y"
	require.NoError(t, sess.Save(r, w))
}

func TestGorilla(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		inner, err := session.New[sessionadapters.GorillaRecord](c, nil)
		require.NoError(t, err)
		store := &sessionadapters.Gorilla{Store: inner, Options: sessions.Options{Path: "/", HttpOnly: true, Secure: true, SameSite: http.SameSiteLaxMode}}
		mux := http.NewServeMux()
		handle := func(path string, fn func(w http.ResponseWriter, s *sessions.Session)) {
			mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
				s, err := store.Get(r, "sid")
				if err != nil {
					http.Error(w, err.Error(), 500)
					return
				}
				fn(w, s)
				if path != "/me" {
					err = s.Save(r, w)
				}
				if err != nil {
					http.Error(w, err.Error(), 500)
				}
			})
		}
		handle("/login", func(_ http.ResponseWriter, s *sessions.Session) { s.ID, s.Values["username"] = "", "tanaka" })
		handle("/visit", func(_ http.ResponseWriter, s *sessions.Session) { n, _ := s.Values["n"].(int); s.Values["n"] = n + 1 })
		handle("/me", func(w http.ResponseWriter, s *sessions.Session) {
			name, _ := s.Values["username"].(string)
			n, _ := s.Values["n"].(int)
			_, _ = io.WriteString(w, fmt.Sprint(name, n))
		})
		handle("/logout", func(_ http.ResponseWriter, s *sessions.Session) { s.Options.MaxAge = -1 })
		_, cookies := get(t, mux, "/login", []*http.Cookie{{Name: "sid", Value: "chosen"}})
		require.NotEqual(t, "chosen", cookies[0].Value)
		_, cookies = get(t, mux, "/visit", cookies)
		_, cookies = get(t, mux, "/visit", cookies)
		text, _ := get(t, mux, "/me", cookies)
		require.Equal(t, "tanaka2", text)
		_, cleared := get(t, mux, "/logout", cookies)
		require.Negative(t, cleared[0].MaxAge)
		text, _ = get(t, mux, "/me", cookies)
		require.Equal(t, "0", text)
		require.Empty(t, c.Keys(context.Background(), "*").Val())
	})
}

// With an idle timeout, each request of a page changes the expiry of the session. None of them may fail.
func TestSCSParallelRequests(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		store, err := sessionadapters.NewSCS(s.Client(t))
		require.NoError(t, err)
		m := *manager
		m.Store, m.IdleTimeout = store, 20*time.Minute
		mux := http.NewServeMux()
		mux.HandleFunc("/login", func(_ http.ResponseWriter, r *http.Request) { m.Put(r.Context(), "username", "tanaka") })
		mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, m.GetString(r.Context(), "username")) })
		h := m.LoadAndSave(mux)
		_, cookies := get(t, h, "/login", nil)
		failed := 0
		var mu sync.Mutex
		for range 100 {
			redistest.Sleep(15 * time.Second)
			var all sync.WaitGroup
			for range 6 {
				all.Go(func() {
					r := httptest.NewRequest(http.MethodGet, "/me", nil)
					r.AddCookie(cookies[0])
					w := httptest.NewRecorder()
					h.ServeHTTP(w, r)
					if w.Body.String() != "tanaka" {
						mu.Lock()
						failed++
						mu.Unlock()
					}
				})
			}
			all.Wait()
		}
		require.Zero(t, failed)
	})
}

func TestGorillaMaxAge(t *testing.T) {
	t.Parallel()
	server := redistest.Mini(t)
	inner, err := session.New[sessionadapters.GorillaRecord](server.Client(t), nil)
	require.NoError(t, err)
	store := &sessionadapters.Gorilla{Store: inner}
	s := sessions.NewSession(store, "sid")
	s.Values["user"] = "tanaka"
	save := func(maxAge time.Duration) {
		s.Options = &sessions.Options{MaxAge: int(maxAge.Seconds())}
		require.NoError(t, store.Save(httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder(), s))
	}
	opensAfter := func(d time.Duration) bool {
		server.Advance(t, d)
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.AddCookie(&http.Cookie{Name: "sid", Value: s.ID})
		got, err := store.New(r, "sid")
		require.NoError(t, err)
		return got.Values["user"] == "tanaka"
	}
	save(0)
	for range 2 {
		require.True(t, opensAfter(20*time.Minute), "without MaxAge, a read renews")
	}
	for range 2 {
		save(30 * 24 * time.Hour)
		require.True(t, opensAfter(29*24*time.Hour), "beyond the timeouts of the Store")
	}
	save(time.Minute)
	require.True(t, opensAfter(40*time.Second))
	require.False(t, opensAfter(40*time.Second), "with MaxAge, only Save renews")
	require.Empty(t, server.Mini.Keys())
}

func TestLogoutsFinishIfTheClientHangsUp(t *testing.T) {
	rdb := redistest.Mini(t).Client(t)
	gone, hangUp := context.WithCancel(t.Context())
	hangUp()

	adapter, err := sessionadapters.NewSCS(rdb)
	require.NoError(t, err)
	require.NoError(t, adapter.Commit("token", []byte("data"), time.Now().Add(time.Hour)))
	require.NoError(t, adapter.DeleteCtx(gone, "token"))
	_, found, err := adapter.Find("token")
	require.NoError(t, err)
	require.False(t, found)

	store, err := session.New[sessionadapters.GorillaRecord](rdb, nil)
	require.NoError(t, err)
	gorilla, r := &sessionadapters.Gorilla{Store: store, Options: sessions.Options{MaxAge: 3600}}, httptest.NewRequest("POST", "/", nil)
	s, err := gorilla.New(r, "sid")
	require.NoError(t, err)
	require.NoError(t, gorilla.Save(r, httptest.NewRecorder(), s))
	s.Options.MaxAge = -1
	require.NoError(t, gorilla.Save(r.WithContext(gone), httptest.NewRecorder(), s))
	_, err = store.Load(t.Context(), s.ID)
	require.ErrorIs(t, err, session.ErrNotFound)
}
