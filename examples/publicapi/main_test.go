package main

import (
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
)

func TestLimitWithoutRedis(t *testing.T) {
	t.Parallel()
	rdb, redis := apptest.Redis(t)
	handler, err := newAPI(rdb)
	require.NoError(t, err)
	get := func(client string) int {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = "10.0.0.7:1234"
		r.Header.Set("X-Forwarded-For", client)
		handler.ServeHTTP(w, r)
		return w.Code
	}
	require.Equal(t, http.StatusOK, get("203.0.113.7"))
	redis.Close()
	allowed, began := 0, time.Now()
	for range 150 {
		if get("203.0.113.8") == http.StatusOK {
			allowed++
		}
	}
	slid := int(math.Ceil(100 * time.Since(began).Minutes())) // if a new window has begun meanwhile
	require.GreaterOrEqual(t, allowed, 100)
	require.LessOrEqual(t, allowed, 100+slid)
	require.Equal(t, http.StatusOK, get("203.0.113.9"))
}
