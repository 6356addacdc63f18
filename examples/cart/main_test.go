package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestCartSurvivesADoubleClickOnLogin(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	shop, err := newShop(rdb, false)
	require.NoError(t, err)
	browser := apptest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/login" { // the browser discards the response to the first click
			shop.ServeHTTP(httptest.NewRecorder(), r.Clone(r.Context()))
		}
		shop.ServeHTTP(w, r)
	})).Browser(t)

	_, body := browser.Do(t, "POST", "/cart", "item", "tea")
	require.Equal(t, "[tea] Added to your cart.", body)
	_, body = browser.Do(t, "GET", "/cart")
	require.Equal(t, "[tea]", body, "a flash message shows once")
	status, _ := browser.Do(t, "GET", "/checkout")
	require.Equal(t, http.StatusUnauthorized, status)

	browser.Do(t, "POST", "/login")
	_, body = browser.Do(t, "GET", "/checkout")
	require.Equal(t, "[tea]", body)
	browser.Do(t, "POST", "/logout")
	_, body = browser.Do(t, "GET", "/cart")
	require.Equal(t, "Your cart is empty.", body)
}

func TestCartSurvivesTabsAnOutageAndWeeks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		shop, err := newShop(rdb, false)
		require.NoError(t, err)
		send := func(method, path string, cookies ...*http.Cookie) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
			for _, cookie := range cookies {
				r.AddCookie(cookie)
			}
			shop.ServeHTTP(w, r)
			return w
		}
		require.Empty(t, send("GET", "/cart").Result().Cookies(), "a crawler gets no session")
		cookie := send("POST", "/cart?item=tea").Result().Cookies()[0]
		require.Greater(t, cookie.MaxAge, 30*24*60*60, "the cookie outlasts the browser")

		var tabs sync.WaitGroup
		for range 5 {
			tabs.Go(func() { send("POST", "/cart?item=tea", cookie) })
		}
		tabs.Wait()

		rdb.SetDown(true)
		failed := send("POST", "/cart?item=tea", cookie)
		require.Equal(t, http.StatusServiceUnavailable, failed.Code)
		require.Empty(t, failed.Result().Cookies(), "an outage does not replace the cart")
		time.Sleep(20 * 24 * time.Hour)
		rdb.SetDown(false)
		require.Equal(t, 6, strings.Count(send("GET", "/cart", cookie).Body.String(), "tea"))
	})
}
