package routers

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func TestRouters(t *testing.T) {
	gin.SetMode(gin.TestMode)
	for name, newRouter := range map[string]func(*ratelimit.Limiter, *session.Manager[User]) http.Handler{
		"chi": withChi, "echo": withEcho, "gin": withGin,
	} {
		t.Run(name, func(t *testing.T) {
			rdb, err := redispatterns.Connect(t.Context(), miniredis.RunT(t).Addr())
			require.NoError(t, err)
			t.Cleanup(func() { _ = rdb.Close() })
			store, err := session.New[User](rdb, &session.Options{UserField: "name"})
			require.NoError(t, err)
			sessions, err := session.NewManager(store, nil)
			require.NoError(t, err)
			limiter, err := ratelimit.NewSlidingWindow(rdb, "api", ratelimit.PerMinute(5), nil)
			require.NoError(t, err)
			router := newRouter(limiter, sessions)
			send := func(method, path, body string, cookies ...*http.Cookie) *httptest.ResponseRecorder {
				w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
				r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
				for _, c := range cookies {
					r.AddCookie(c)
				}
				router.ServeHTTP(w, r)
				return w
			}
			require.Equal(t, http.StatusUnauthorized, send("GET", "/me", "").Code)
			guest := send("POST", "/login", "").Result().Cookies()
			require.NotEmpty(t, guest)
			require.Equal(t, http.StatusUnauthorized, send("GET", "/me", "", guest...).Code, "a session without a user")
			login := send("POST", "/login", "name=alice")
			require.Equal(t, http.StatusOK, login.Code)
			me := send("GET", "/me", "", login.Result().Cookies()...)
			require.Equal(t, "alice", me.Body.String())
			require.Equal(t, http.StatusTooManyRequests, send("GET", "/me", "").Code)
		})
	}
}
