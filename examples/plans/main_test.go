package main

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestPlans(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	handler, err := newAPI(rdb)
	require.NoError(t, err)
	for customer, perMinute := range map[string]string{"acme": "600", "bob": "60"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("X-Customer", customer)
		handler.ServeHTTP(w, r)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		require.Equal(t, perMinute, w.Header().Get("X-RateLimit-Limit"))
		require.Contains(t, w.Header().Get("RateLimit-Policy"), `"api/month"`)
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
}

func TestDeniedRequestsSpareTheMonthlyQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		limiter, err := newLimiter(rdb)
		require.NoError(t, err)
		var requests sync.WaitGroup
		for range 70 {
			requests.Go(func() {
				if _, err := limiter.Allow(t.Context(), "bob"); err != nil {
					t.Error(err)
				}
			})
		}
		requests.Wait()
		left, err := limiter.Peek(t.Context(), "bob")
		require.NoError(t, err)
		require.Zero(t, left.Rules[0].Remaining)
		require.Equal(t, 10_000-60, left.Rules[1].Remaining)
	})
}
