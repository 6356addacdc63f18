package session_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func newManager(t testing.TB, c redispatterns.Client, opts *session.Options, mopts *session.ManagerOptions) *session.Manager[user] {
	t.Helper()
	m, err := session.NewManager(newStore[user](t, c, opts), mopts)
	require.NoError(t, err)
	return m
}

// serve sends a request with cookies through the middleware to a handler.
func serve(m *session.Manager[user], h http.HandlerFunc, cookies ...*http.Cookie) *http.Response {
	return serveRequest(m, h, httptest.NewRequest(http.MethodGet, "https://example.com/", nil), cookies...)
}

func request(ctx context.Context) *http.Request {
	return httptest.NewRequestWithContext(ctx, http.MethodGet, "https://example.com/", nil)
}

func serveRequest(m *session.Manager[user], h http.HandlerFunc, r *http.Request, cookies ...*http.Cookie) *http.Response {
	for _, c := range cookies {
		r.AddCookie(&http.Cookie{Name: c.Name, Value: c.Value})
	}
	w := httptest.NewRecorder()
	m.Middleware(h).ServeHTTP(w, r)
	return w.Result()
}

func login(t testing.TB, m *session.Manager[user], data user, cookies ...*http.Cookie) *http.Cookie {
	t.Helper()
	resp := serve(m, func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, second(m.Start(w, r, data)))
	}, cookies...)
	require.Len(t, resp.Cookies(), 1)
	return resp.Cookies()[0]
}

// current returns the user of a request with these cookies.
func current(m *session.Manager[user], cookies ...*http.Cookie) (data user, err error) {
	serve(m, func(_ http.ResponseWriter, r *http.Request) {
		var sess *session.Session[user]
		if sess, err = m.Get(r.Context()); err == nil {
			data = sess.Data
		}
	}, cookies...)
	return data, err
}

func id(cookie *http.Cookie) string { return cookie.Value[:20] }

// unknown is a cookie with a well-formed token that no store has issued.
func unknown(i int) *http.Cookie {
	return &http.Cookie{Name: "__Host-session", Value: fmt.Sprintf("%s.%s%02d", strings.Repeat("A", 20), strings.Repeat("A", 24), 22+i)}
}

func TestCookie(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for want, opts := range map[string]*session.ManagerOptions{
		"__Host-session=*; Path=/; HttpOnly; Secure; SameSite=Lax":               nil,
		"session=*; Path=/; HttpOnly; SameSite=Lax":                              {Insecure: true},
		"session=*; Path=/; Domain=example.com; HttpOnly; Secure; SameSite=Lax":  {Domain: "example.com"},
		"session=*; Path=/app; HttpOnly; Secure; SameSite=Lax":                   {Path: "/app"},
		"__Host-session=*; Path=/; HttpOnly; Secure; SameSite=Strict":            {SameSite: http.SameSiteStrictMode},
		"__Host-session=*; Path=/; HttpOnly; Secure; SameSite=None; Partitioned": {Partitioned: true},
		"__Secure-id=*; Path=/; HttpOnly; Secure; SameSite=Lax":                  {Cookie: "__Secure-id"},
	} {
		m := newManager(t, c, nil, opts)
		cookie := login(t, m, tanaka)
		require.Equal(t, strings.Replace(want, "*", cookie.Value, 1), cookie.Raw)
		cleared := serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.End(w, r)) }, cookie)
		want = strings.NewReplacer("*", "", "; HttpOnly", "; Max-Age=0; HttpOnly").Replace(want)
		require.Equal(t, []string{want}, cleared.Header["Set-Cookie"], "browsers compare the attributes")
	}
}

func TestNewManagerWithInvalidOptions(t *testing.T) {
	t.Parallel()
	store := newStore[user](t, redistest.Mini(t).Client(t), nil)
	for _, opts := range []session.ManagerOptions{
		{SameSite: http.SameSiteNoneMode, Insecure: true},
		{Partitioned: true, Insecure: true, SameSite: http.SameSiteLaxMode},
		{Cookie: "__Host-session", Domain: "example.com"},
		{Cookie: "__Host-session", Path: "/app"},
		{Cookie: "__hOST-session", Insecure: true},
		{Cookie: "__secure-session", Insecure: true},
		{Cookie: "__Http-session", Insecure: true},
		{Cookie: "a b"},
		{Path: "/;"},
		{Path: "app"},
		{Domain: "exa mple"},
	} {
		require.ErrorContains(t, second(session.NewManager(store, &opts)), "session: new manager: ManagerOptions", "%+v", opts)
	}
	require.EqualError(t, second(session.NewManager[user](nil, nil)), "session: new manager: the store is nil")
}

// Tokens in an address or a form get into logs, and other sites can send them.
func TestTokenOutsideTheCookie(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	cookie := login(t, m, tanaka)
	form := cookie.Name + "=" + cookie.Value
	r := httptest.NewRequest(http.MethodPost, "https://example.com/?"+form, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Authorization", "Bearer "+cookie.Value)
	r.Header.Set(cookie.Name, cookie.Value)
	serveRequest(m, func(_ http.ResponseWriter, r *http.Request) {
		require.ErrorIs(t, second(m.Get(r.Context())), session.ErrNotFound)
	}, r)
}

// A login creates a new token, whatever cookie the request has, and ends the previous session.
func TestStartAfterAnotherSession(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, nil, nil)
	first := login(t, m, user{Username: "guest"}, unknown(0))
	require.NotEqual(t, id(unknown(0)), id(first))
	var last string
	resp := serve(m, func(w http.ResponseWriter, r *http.Request) {
		before, err := m.Get(r.Context())
		require.NoError(t, err)
		sess, err := m.Start(w, r, tanaka)
		require.NoError(t, err)
		require.NotEqual(t, before.ID, sess.ID)
		now, err := m.Get(r.Context())
		require.NoError(t, err)
		require.Same(t, sess, now, "the request has the new session")

		http.SetCookie(w, &http.Cookie{Name: "__Host-session-theme", Value: "dark"})
		_, err = m.Start(w, r, tanaka)
		require.NoError(t, err)
		sess, err = m.Rotate(w, r)
		require.NoError(t, err)
		last = sess.Token()
	}, first)
	require.Len(t, resp.Cookies(), 2, "one for the last token, and the other unchanged")
	require.Equal(t, last, resp.Cookies()[1].Value)
	require.EqualValues(t, 1, c.DBSize(ctx).Val(), "the other sessions have ended")
}

// A browser sends all cookies of a name whose path and domain match. The one that opens a session counts.
func TestTwoCookiesOfOneName(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	n := redistest.Count(c)
	m := newManager(t, c, nil, nil)
	good, stale, odd := login(t, m, tanaka), unknown(0), &http.Cookie{Name: "__Host-session", Value: "x"}
	for _, cookies := range [][]*http.Cookie{{good, stale}, {stale, good}, {odd, stale, stale, odd, good}} {
		got, err := current(m, cookies...)
		require.NoError(t, err)
		require.Equal(t, tanaka, got)
	}
	var many []*http.Cookie
	for i := range 50 {
		many = append(many, unknown(i))
	}
	n.Reset()
	require.ErrorIs(t, second(current(m, many...)), session.ErrNotFound)
	require.LessOrEqual(t, n.Trips(), 4)
}

// ends returns the methods after which no earlier cookie may open a session.
func ends(m *session.Manager[user]) map[string]func(http.ResponseWriter, *http.Request) error {
	return map[string]func(http.ResponseWriter, *http.Request) error{
		"end":     m.End,
		"end all": m.EndAll,
		"start":   func(w http.ResponseWriter, r *http.Request) error { return second(m.Start(w, r, tanaka)) },
	}
}

func TestLogout(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	cookie := login(t, m, tanaka)
	logout := func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, m.End(w, r))
		require.ErrorIs(t, second(m.Get(r.Context())), session.ErrNotFound)
		require.NoError(t, m.End(w, r), "a second End is not an error")
	}
	wrong := &http.Cookie{Name: cookie.Name, Value: cookie.Value[:21] + strings.Repeat("A", 26)}
	require.Len(t, serve(m, logout, wrong).Cookies(), 1)
	require.True(t, exists(t, c, id(cookie)), "an ID with a wrong secret ends nothing")

	hangsUp, cancel := context.WithCancel(ctx)
	r := httptest.NewRequest(http.MethodPost, "https://example.com/logout", nil).WithContext(hangsUp)
	serveRequest(m, func(w http.ResponseWriter, r *http.Request) { cancel(); logout(w, r) }, r, cookie)
	requireGone(t, c, id(cookie))
}

func TestLogoutWithTwoSessions(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	for name, end := range ends(m) {
		a, b := login(t, m, tanaka), login(t, m, user{UserID: 43})
		serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, end(w, r), name) }, a, b)
		requireGone(t, c, id(a))
		requireGone(t, c, id(b))
	}
}

// Another request replaces the token after this one has loaded the session.
func TestLogoutDuringRotate(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store, m := newStore[user](t, c, nil), newManager(t, c, &indexed, nil)
	for name, end := range ends(m) {
		cookie := login(t, m, tanaka)
		other := load(t, store, cookie.Value)
		serve(m, func(w http.ResponseWriter, r *http.Request) {
			require.NoError(t, second(m.Get(r.Context())))
			require.NoError(t, other.Rotate(ctx))
			require.NoError(t, end(w, r), name)
		}, cookie)
		requireGone(t, c, id(cookie))
	}
}

// After a deployment the session no longer fits the struct. The user can log out, and log in again.
func TestLogoutWithDataThatNoLongerFits(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &session.Options{UserField: "username"}, nil)
	for name, end := range ends(m) {
		cookie := login(t, m, tanaka)
		require.NoError(t, c.HSet(ctx, "session:"+id(cookie), "user_id", "x").Err())
		serve(m, func(w http.ResponseWriter, r *http.Request) {
			require.ErrorIs(t, second(m.Get(r.Context())), session.ErrNotFound, name)
			require.NoError(t, end(w, r), name)
		}, cookie)
		requireGone(t, c, id(cookie))
	}
}

func TestDevices(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	m := newManager(t, c, &indexed, nil)
	phone := login(t, m, tanaka)
	tick(t, s)
	laptop, guest, other := login(t, m, tanaka), login(t, m, user{}), login(t, m, user{UserID: 43})
	as := func(cookie *http.Cookie, do func(context.Context) error) (err error) {
		serve(m, func(_ http.ResponseWriter, r *http.Request) { err = do(r.Context()) }, cookie)
		return err
	}
	require.NoError(t, as(laptop, func(ctx context.Context) error {
		list, err := m.List(ctx)
		require.Len(t, list, 2)
		require.Equal(t, id(phone), list[0].ID)
		return err
	}))
	byID := func(id string) func(context.Context) error {
		return func(ctx context.Context) error { return m.EndByID(ctx, id) }
	}
	require.ErrorIs(t, as(laptop, byID(id(other))), session.ErrNotFound, "it belongs to another user")
	require.ErrorIs(t, as(guest, byID(id(guest))), session.ErrNotFound)
	require.ErrorIs(t, as(laptop, byID("x")), session.ErrNotFound)
	require.NoError(t, as(laptop, byID(id(phone))))
	requireGone(t, c, id(phone))
	require.ErrorIs(t, as(laptop, byID(id(phone))), session.ErrNotFound)

	phone = login(t, m, tanaka)
	require.NoError(t, as(laptop, m.EndOthers))
	requireGone(t, c, id(phone))
	require.ErrorIs(t, as(phone, m.EndOthers), session.ErrNotFound)
	require.ErrorContains(t, as(guest, m.EndOthers), "sessions without a user")

	phone = login(t, m, tanaka)
	for _, cookie := range []*http.Cookie{laptop, guest, unknown(0)} {
		resp := serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.EndAll(w, r)) }, cookie)
		require.Negative(t, resp.Cookies()[0].MaxAge)
		requireGone(t, c, id(cookie))
	}
	requireGone(t, c, id(phone))
	require.True(t, exists(t, c, id(other)))
	m = newManager(t, c, nil, nil)
	require.ErrorContains(t, as(other, m.EndOthers), "Options.UserField is not set")
}

func TestEndingsFinishIfTheClientHangsUp(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	gone, hangUp := context.WithCancel(ctx)
	hangUp()
	var own, phone *http.Cookie
	for name, tt := range map[string]struct {
		end   func(http.ResponseWriter, *http.Request) error
		ended **http.Cookie
	}{
		"End":          {m.End, &own},
		"EndAll":       {m.EndAll, &phone},
		"EndOthers":    {func(_ http.ResponseWriter, r *http.Request) error { return m.EndOthers(r.Context()) }, &phone},
		"EndByID":      {func(_ http.ResponseWriter, r *http.Request) error { return m.EndByID(r.Context(), id(phone)) }, &phone},
		"LogoutOthers": {func(_ http.ResponseWriter, r *http.Request) error { return second(m.LogoutOthers(r)) }, &phone},
	} {
		own, phone = login(t, m, tanaka), login(t, m, tanaka)
		serveRequest(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, tt.end(w, r), name) }, request(gone), own)
		require.False(t, exists(t, c, id(*tt.ended)), name)
	}
}

func TestRequire(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t, func(o *redis.Options) { o.MaxRetries, o.DialerRetries = -1, 1 })
	m := newManager(t, c, nil, nil)
	cookie := login(t, m, tanaka)
	n := redistest.Count(c)
	welcome := func(m *session.Manager[user], cookies ...*http.Cookie) (status int, text string) {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		for _, cookie := range cookies {
			r.AddCookie(cookie)
		}
		m.Require(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { // it needs no Middleware around it
			sess, err := m.Get(r.Context())
			require.NoError(t, err)
			_, _ = io.WriteString(w, sess.Data.Username)
		})).ServeHTTP(w, r)
		require.Empty(t, w.Result().Cookies())
		return w.Code, w.Body.String()
	}
	var seen error
	custom := newManager(t, c, nil, &session.ManagerOptions{
		OnMissing: func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", http.StatusSeeOther) },
		OnError:   func(w http.ResponseWriter, _ *http.Request, err error) { seen = err; w.WriteHeader(http.StatusTeapot) },
	})
	requireStatus := func(want int, m *session.Manager[user], cookies ...*http.Cookie) {
		t.Helper()
		status, text := welcome(m, cookies...)
		require.Equal(t, want, status)
		require.NotContains(t, text, "LOADING")
	}
	_, text := welcome(m, cookie)
	require.Equal(t, "tanaka", text)
	require.Equal(t, 1, n.Trips())
	requireStatus(http.StatusUnauthorized, m)
	requireStatus(http.StatusSeeOther, custom)

	s.Mini.SetError("LOADING Redis is loading the dataset in memory")
	requireStatus(http.StatusServiceUnavailable, m, cookie) // it is unknown if the user is logged in
	requireStatus(http.StatusUnauthorized, m)               // a request without a cookie does not need Redis
	requireStatus(http.StatusTeapot, custom, cookie)
	require.ErrorContains(t, seen, "LOADING")
	require.NotErrorIs(t, seen, session.ErrNotFound)

	serve(m, func(w http.ResponseWriter, r *http.Request) {
		require.Error(t, second(m.Get(r.Context())))
		require.Error(t, second(m.Start(w, r, tanaka)))
		require.Error(t, m.End(w, r))
		require.Len(t, w.Header()["Set-Cookie"], 1)
		require.Contains(t, w.Header()["Set-Cookie"][0], "Max-Age=0", "the cookie is cleared all the same")
		s.Mini.SetError("")
		require.NoError(t, second(m.Get(r.Context())), "a later call tries again")
	}, cookie)
}

// Only Get and what depends on it need Middleware. A login handler may stand outside.
func TestRequestWithoutMiddleware(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
	for _, err := range []error{second(m.Get(r.Context())), second(m.List(r.Context())), m.EndOthers(r.Context())} {
		require.EqualError(t, err, "session: get: the request did not pass through Manager.Middleware")
	}
	require.ErrorIs(t, second(m.Rotate(w, r)), session.ErrNotFound)
	sess, err := m.Start(w, r, tanaka)
	require.NoError(t, err)
	r.AddCookie(w.Result().Cookies()[0])
	w = httptest.NewRecorder()
	require.NoError(t, second(m.Rotate(w, r)))
	r.Header.Del("Cookie")
	r.AddCookie(w.Result().Cookies()[0])
	require.NoError(t, m.End(w, r))
	requireGone(t, c, sess.ID)
}

// Handlers can hijack the connection, stream the response and use http.ResponseController.
func TestMiddlewarePassesTheResponseWriter(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	cookie, w := login(t, m, tanaka), httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.AddCookie(cookie)
	called := false
	m.Middleware(m.Require(http.HandlerFunc(func(inner http.ResponseWriter, _ *http.Request) {
		called = true
		require.Same(t, w, inner)
	}))).ServeHTTP(w, r)
	require.True(t, called)
}

func TestManagersOfUsersAndAdministrators(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	users := newManager(t, c, nil, nil)
	admins := newManager(t, c, &session.Options{Prefix: "admin:"}, &session.ManagerOptions{Cookie: "__Host-admin"})
	serve(users, func(w http.ResponseWriter, r *http.Request) {
		admins.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			require.NoError(t, second(users.Get(r.Context())))
			require.ErrorIs(t, second(admins.Get(r.Context())), session.ErrNotFound)
			require.NoError(t, second(admins.Start(w, r, tanaka)))
			require.NoError(t, second(users.Rotate(w, r)))
			require.Len(t, w.Header()["Set-Cookie"], 2)
		})).ServeHTTP(w, r)
	}, login(t, users, tanaka))
}

func TestFailedWriteSetsNoCookie(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, nil, nil)
	cookie := login(t, m, tanaka)
	resp := serve(m, func(w http.ResponseWriter, r *http.Request) {
		sess, err := m.Get(r.Context())
		require.NoError(t, err)
		serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, second(m.Rotate(w, r))) }, cookie)
		require.ErrorIs(t, second(m.Rotate(w, r)), session.ErrConflict)
		require.NoError(t, c.Set(ctx, "session:"+sess.ID, "theirs", 0).Err())
		require.ErrorContains(t, second(m.Rotate(w, r)), "WRONGTYPE")
		require.ErrorContains(t, second(m.Start(w, r, tanaka)), "WRONGTYPE", "the previous session cannot be ended")
		now, err := m.Get(r.Context())
		require.NoError(t, err)
		require.Same(t, sess, now)
	}, cookie)
	require.Empty(t, resp.Cookies())
}

// A session from a Manager cannot rotate without its cookie.
func TestRotateWithoutTheManager(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	serve(m, func(w http.ResponseWriter, r *http.Request) {
		sess, err := m.Start(w, r, tanaka)
		require.NoError(t, err)
		require.ErrorContains(t, sess.Rotate(ctx), "use Manager.Rotate")
		serve(m, func(w http.ResponseWriter, r *http.Request) {
			sess, err := m.Get(r.Context())
			require.NoError(t, err)
			require.ErrorContains(t, sess.Rotate(ctx), "use Manager.Rotate")
			require.NoError(t, sess.Update(ctx, increment))
			require.ErrorContains(t, sess.Rotate(ctx), "use Manager.Rotate")
		}, &http.Cookie{Name: "__Host-session", Value: sess.Token()})
	})
}

// Caches must not show one user the page of another.
func TestCacheHeaders(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, nil, &session.ManagerOptions{Bearer: true})
	cookie := login(t, m, tanaka)
	page := func(http.ResponseWriter, *http.Request) {}
	private := func(h http.HandlerFunc) http.HandlerFunc { return m.Require(h).ServeHTTP }
	start := func(w http.ResponseWriter, r *http.Request) { require.NoError(t, second(m.Start(w, r, tanaka))) }
	for name, tt := range map[string]struct {
		handler http.HandlerFunc
		want    string // Cache-Control
	}{
		"page":                  {page, ""},
		"required":              {private(page), "private"},
		"cookie":                {start, "no-store"},
		"required, then cookie": {private(start), "no-store"},
		"cookie, then required": {func(w http.ResponseWriter, r *http.Request) { start(w, r); private(page)(w, r) }, "no-store"},
		"logout":                {func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.End(w, r)) }, "no-store"},
		"rejected":              {private(page), "private"},
		"policy of the handler": {private(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "no-cache") }), "no-cache"},
		"policy set before that": {func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-cache")
			private(page)(w, r)
		}, "no-cache"},
	} {
		cookies := []*http.Cookie{login(t, m, tanaka)}
		if name == "rejected" {
			cookies = nil
		}
		resp := serve(m, func(w http.ResponseWriter, r *http.Request) {
			require.Equal(t, []string{"Cookie", "Authorization"}, w.Header()["Vary"], "a handler that streams sends the headers early")
			tt.handler(w, r)
		}, cookies...)
		require.Equal(t, []string{"Cookie", "Authorization"}, resp.Header["Vary"], name)
		require.Equal(t, tt.want, resp.Header.Get("Cache-Control"), name)
	}
	m = newManager(t, c, nil, nil)
	require.Equal(t, []string{"Cookie"}, serve(m, page, cookie).Header["Vary"])
}

func TestSecretInAPrintedContext(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	cookie := login(t, m, tanaka)
	serve(m, func(_ http.ResponseWriter, r *http.Request) {
		require.NoError(t, second(m.Get(r.Context())))
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			require.NotContains(t, fmt.Sprintf(verb, r.Context()), cookie.Value[21:], verb)
		}
	}, cookie)
}

// A logger outside the middleware reads the pattern that a ServeMux inside it sets, even after a panic.
// The server deletes the files of a form if it finds the form in its own request.
func TestRequestOutsideMiddleware(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /users/{id}", func(_ http.ResponseWriter, r *http.Request) {
		require.NoError(t, r.ParseMultipartForm(0))
		panic(http.ErrAbortHandler)
	})
	r := httptest.NewRequest(http.MethodPost, "/users/1", strings.NewReader("--x--\r\n"))
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	require.Panics(t, func() { m.Middleware(mux).ServeHTTP(httptest.NewRecorder(), r) })
	require.Equal(t, "POST /users/{id}", r.Pattern)
	require.NotNil(t, r.MultipartForm)
}

func TestRemember(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const day = 24 * time.Hour
		m := newManager(t, s.Client(t), nil, nil)
		remember := func(w http.ResponseWriter, r *http.Request) {
			require.NoError(t, second(m.Remember(w, r, tanaka, 30*day)))
		}
		cookie, idle := serve(m, remember).Cookies()[0], serve(m, remember).Cookies()[0]
		require.Equal(t, 400*24*60*60, cookie.MaxAge, "browsers keep it for 400 days at most")
		redistest.Sleep(29 * day)
		rotated := serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, second(m.Rotate(w, r))) }, cookie)
		cookie = rotated.Cookies()[0]
		require.Equal(t, 400*24*60*60, cookie.MaxAge, "Rotate sets a lasting cookie again")
		redistest.Sleep(2 * day)
		require.ErrorIs(t, second(current(m, idle)), session.ErrNotFound, "it was not used for 30 days")
		for range 18 {
			redistest.Sleep(20 * day)
			require.NoError(t, second(current(m, cookie)))
		}
		redistest.Sleep(9 * day)
		require.ErrorIs(t, second(current(m, cookie)), session.ErrNotFound, "400 days are over")

		short := login(t, m, tanaka, serve(m, remember).Cookies()[0])
		require.Zero(t, short.MaxAge, "a login without Remember replaces it")
		requireTTL(t, s.Client(t), id(short), 30*time.Minute)
		serve(m, func(w http.ResponseWriter, r *http.Request) {
			err := second(m.Remember(w, r, tanaka, 0))
			require.EqualError(t, err, "session: remember: idle is 0s, must be from 1ms to 876000h0m0s")
		})
	})
}

func TestRememberLifetime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const day = 24 * time.Hour
		m := newManager(t, s.Client(t), &session.Options{RememberLifetime: 90 * day}, nil)
		other := newManager(t, s.Client(t), nil, nil) // a session keeps the timeouts that it began with
		cookie := serve(m, func(w http.ResponseWriter, r *http.Request) {
			require.NoError(t, second(m.Remember(w, r, tanaka, 30*day)))
		}).Cookies()[0]
		require.Equal(t, 90*24*60*60, cookie.MaxAge)
		for _, daysLeft := range []int{70, 50, 30, 10} {
			redistest.Sleep(20 * day)
			rotate := func(w http.ResponseWriter, r *http.Request) { require.NoError(t, second(other.Rotate(w, r))) }
			cookie = serve(other, rotate, cookie).Cookies()[0]
			require.InDelta(t, daysLeft*24*60*60, cookie.MaxAge, 1)
		}
		redistest.Sleep(10*day - time.Second)
		require.NoError(t, second(current(m, cookie)))
		redistest.Sleep(2 * time.Second)
		require.ErrorIs(t, second(current(m, cookie)), session.ErrNotFound)
		require.Zero(t, login(t, m, tanaka).MaxAge)
	})
}

func TestBearer(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, nil, &session.ManagerOptions{Bearer: true})
	cookie, app := login(t, m, user{Username: "cookie"}), login(t, m, user{Username: "header"})
	request := func(header string, h http.HandlerFunc) {
		r := httptest.NewRequest(http.MethodGet, "https://example.com/", nil)
		r.Header.Set("Authorization", header)
		serveRequest(m, h, r, cookie)
	}
	for header, want := range map[string]string{
		"": "cookie", "Basic dTpw": "cookie", "Bearer x": "", "Bearer": "",
		"Bearer " + app.Value: "header", "bearer   " + app.Value + " ": "header",
	} {
		request(header, func(_ http.ResponseWriter, r *http.Request) {
			sess, err := m.Get(r.Context())
			if want == "" {
				require.ErrorIs(t, err, session.ErrNotFound, header)
				return
			}
			require.NoError(t, err, header)
			require.Equal(t, want, sess.Data.Username, header)
		})
	}
	request("Bearer "+app.Value, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.End(w, r)) })
	requireGone(t, c, id(app))
	require.True(t, exists(t, c, id(cookie)))
}
