package session_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

var okay = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func statusOf(h http.Handler, cookie *http.Cookie) int {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
	r.AddCookie(cookie)
	h.ServeHTTP(w, r)
	return w.Code
}

func isAdmin(u user) bool { return u.Role == "admin" }

func TestGuards(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m, plain := newManager(t, c, &indexed, nil), newManager(t, c, nil, nil)
	guards := []http.Handler{m.Require(okay), m.RequireUser(okay), m.RequireFunc(isAdmin)(okay), plain.RequireFunc(isAdmin)(okay)}
	for name, tt := range map[string]struct {
		cookie *http.Cookie
		want   []int
	}{
		"stranger": {m.Cookie(nil), []int{401, 401, 401, 401}},
		"guest":    {login(t, m, user{Role: "admin"}), []int{200, 401, 401, 200}},
		"member":   {login(t, m, user{UserID: 43}), []int{200, 200, 403, 403}},
		"admin":    {login(t, m, tanaka), []int{200, 200, 200, 200}},
	} {
		for i, guard := range guards {
			require.Equal(t, tt.want[i], statusOf(guard, tt.cookie), "%s at guard %d", name, i)
		}
	}
}

func TestFailuresAreLogged(t *testing.T) {
	logs, s := redistest.CaptureLog(t), redistest.Mini(t)
	c := s.Client(t)
	m := newManager(t, c, &indexed, nil)
	cookie := login(t, m, tanaka)
	require.Equal(t, 500, statusOf(newManager(t, c, nil, nil).RequireUser(okay), cookie))
	require.Equal(t, 500, statusOf(newManager(t, c, nil, nil).RequireFunc(nil)(okay), cookie))
	makeDue(t, c, id(cookie))
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	require.Equal(t, 200, statusOf(m.RequireUser(okay), cookie))
	s.Mini.SetError("ERR broken")
	for range 3 {
		require.Equal(t, 503, statusOf(m.RequireUser(okay), cookie))
	}
	require.Len(t, logs.Lines(), 4)
	for i, want := range []string{"RequireUser needs Options.UserField", "RequireFunc is nil", "session: renew: ", "ERR broken"} {
		require.Contains(t, logs.Lines()[i], want)
		require.NotContains(t, logs.Lines()[i], cookie.Value[21:])
	}
}

func TestBearerChallenge(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), &indexed, &session.ManagerOptions{Bearer: true})
	member, admin := login(t, m, user{UserID: 43}), login(t, m, tanaka)
	for header, want := range map[string]string{
		"":                       `Bearer realm="session"`,
		"Basic eDp5":             `Bearer realm="session"`,
		"Bearer expired":         `Bearer realm="session", error="invalid_token"`,
		"Bearer " + member.Value: `Bearer realm="session", error="insufficient_scope"`,
		"Bearer " + admin.Value:  "",
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Authorization", header)
		require.Equal(t, want, serveRequest(m, m.RequireFunc(isAdmin)(okay).ServeHTTP, r).Header.Get("WWW-Authenticate"))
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
