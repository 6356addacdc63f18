package session_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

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

func TestGetOrStart(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	inParallel := func(w http.ResponseWriter, r *http.Request) {
		var sessions [4]*session.Session[user]
		var all sync.WaitGroup
		for i := range sessions {
			all.Go(func() { sessions[i], _ = m.GetOrStart(w, r) })
		}
		all.Wait()
		for _, sess := range sessions {
			require.NotNil(t, sess)
			require.Same(t, sessions[0], sess)
		}
	}
	cookies := serve(m, inParallel, unknown(0)).Cookies()
	require.Len(t, cookies, 1)
	require.Empty(t, serve(m, inParallel, cookies...).Cookies())

	require.NoError(t, c.Set(ctx, "session:"+id(cookies[0]), "unreadable", 0).Err())
	require.Empty(t, serve(m, func(w http.ResponseWriter, r *http.Request) {
		require.ErrorContains(t, second(m.GetOrStart(w, r)), "WRONGTYPE")
	}, cookies...).Cookies(), "a failure starts no session")
	require.EqualValues(t, 1, c.DBSize(ctx).Val())
}
