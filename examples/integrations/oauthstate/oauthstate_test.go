package oauthstate

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func TestStateIsValidOnceInOneBrowser(t *testing.T) {
	server := miniredis.RunT(t)
	rdb := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer rdb.Close()
	attempts, err := NewAttempts(rdb)
	require.NoError(t, err)
	begin := func() (string, *http.Cookie) {
		w := httptest.NewRecorder()
		state, err := Begin(attempts, w, httptest.NewRequest("GET", "/", nil))
		require.NoError(t, err)
		return state, w.Result().Cookies()[0]
	}
	callback := func(state string, cookie *http.Cookie) (err error) {
		r := httptest.NewRequest("GET", "/?state="+state, nil)
		r.AddCookie(cookie)
		verify := func(_ http.ResponseWriter, r *http.Request) { err = Verify(attempts, r) }
		attempts.Middleware(http.HandlerFunc(verify)).ServeHTTP(httptest.NewRecorder(), r)
		return err
	}
	state, browser := begin()
	lateState, otherBrowser := begin()
	require.ErrorIs(t, callback(state, otherBrowser), ErrState)
	require.NoError(t, callback(state, browser))
	require.ErrorIs(t, callback(state, browser), ErrState)
	require.ErrorIs(t, callback("", browser), ErrState)

	state, browser = begin()
	server.SetError("ERR broken")
	require.ErrorContains(t, callback(state, browser), "ERR broken", "an outage is no forgery")
	server.SetError("")
	var accepted atomic.Int32
	var callbacks sync.WaitGroup
	for range 8 {
		callbacks.Go(func() {
			if callback(state, browser) == nil {
				accepted.Add(1)
			}
		})
	}
	callbacks.Wait()
	require.EqualValues(t, 1, accepted.Load())

	server.FastForward(11 * time.Minute)
	require.ErrorIs(t, callback(lateState, otherBrowser), ErrState)
}
