package routers

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/session"
)

type newRouter func(sessions *session.Manager[User], perIP, perUser middleware) http.Handler

func TestRouters(t *testing.T) {
	gin.SetMode(gin.TestMode)
	for name, build := range map[string]newRouter{"chi": withChi, "echo": withEcho, "gin": withGin} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testRouter(t, build) })
		})
	}
}

func testRouter(t *testing.T, build newRouter) {
	rdb := memredis.New()
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "name"})
	require.NoError(t, err)
	sessions, err := session.NewManager(store, nil)
	require.NoError(t, err)
	perIP, perUser, err := newLimits(rdb, sessions)
	require.NoError(t, err)
	router := build(sessions, perIP, perUser)

	sent := 0
	send := func(method, path, body string, cookies []*http.Cookie) *httptest.ResponseRecorder {
		sent++
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		for _, c := range cookies {
			r.AddCookie(c)
		}
		router.ServeHTTP(w, r)
		return w
	}
	logIn := func(name string) []*http.Cookie {
		w := send("POST", "/login", "name="+name, nil)
		require.Equal(t, http.StatusOK, w.Code)
		require.NotEmpty(t, w.Result().Cookies())
		return w.Result().Cookies()
	}
	me := func(cookies []*http.Cookie) *httptest.ResponseRecorder { return send("GET", "/api/me", "", cookies) }

	require.Equal(t, http.StatusUnauthorized, me(nil).Code)
	require.Equal(t, http.StatusUnauthorized, me(logIn("")).Code, "a session without a user")

	alice := logIn("alice")
	for range 5 {
		require.Equal(t, "alice", me(alice).Body.String())
	}
	denied := me(logIn("alice"))
	require.Equal(t, http.StatusTooManyRequests, denied.Code, "a user's devices share the limit")
	require.NotContains(t, denied.Body.String(), "alice", "the handler must not run")
	require.Equal(t, "bob", me(logIn("bob")).Body.String())

	for sent < 20 {
		require.Equal(t, http.StatusUnauthorized, me(nil).Code)
	}
	require.Equal(t, http.StatusTooManyRequests, me(nil).Code, "the limit of the address")
}
