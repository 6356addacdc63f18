package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestShop(t *testing.T) {
	t.Parallel()
	rdb, server := apptest.Redis(t)
	handler, err := newShop(rdb, nil)
	require.NoError(t, err)
	browser := apptest.Serve(t, handler).Browser(t)

	status, _ := browser.Do(t, "POST", "/login", "name", "alice")
	require.Equal(t, http.StatusUnauthorized, status)
	_, body := browser.Do(t, "POST", "/login", "name", "alice", "password", "secret", "remember", "on")
	require.Equal(t, "hello, alice: 0 items", body)
	status, _ = browser.Do(t, "POST", "/cart", "item", "tea")
	require.Equal(t, http.StatusOK, status)
	server.FastForward(20 * 24 * time.Hour)
	_, body = browser.Do(t, "GET", "/")
	require.Equal(t, "hello, alice: 1 items", body)

	browser.Header.Set("Sec-Fetch-Site", "cross-site")
	status, _ = browser.Do(t, "POST", "/logout")
	require.Equal(t, http.StatusForbidden, status)
	browser.Header.Del("Sec-Fetch-Site")
	_, body = browser.Do(t, "POST", "/logout")
	require.Equal(t, "hello, stranger", body)
	status, _ = browser.Do(t, "POST", "/cart", "item", "tea")
	require.Equal(t, http.StatusUnauthorized, status)
}

func TestRememberMeEndsAfter90Days(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		shop, err := newShop(rdb, nil)
		require.NoError(t, err)
		send := func(method, path string, cookies []*http.Cookie) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
			for _, cookie := range cookies {
				r.AddCookie(cookie)
			}
			shop.ServeHTTP(w, r)
			return w
		}
		const login = "/login?name=alice&password=secret&remember=on"
		first := send("POST", login, nil).Result().Cookies()
		cookies := send("POST", login, first).Result().Cookies()
		require.Equal(t, "hello, stranger\n", send("GET", "/", first).Body.String(), "a second login ends the first")
		for range 4 {
			time.Sleep(22 * 24 * time.Hour)
			require.Equal(t, "hello, alice: 0 items\n", send("GET", "/", cookies).Body.String())
		}
		rdb.SetDown(true)
		require.Equal(t, http.StatusServiceUnavailable, send("GET", "/", cookies).Code)
		rdb.SetDown(false)
		time.Sleep(3 * 24 * time.Hour)
		require.Equal(t, "hello, stranger\n", send("GET", "/", cookies).Body.String())
	})
}
