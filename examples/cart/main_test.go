package main

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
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
