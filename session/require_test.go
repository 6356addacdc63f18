package session_test

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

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
