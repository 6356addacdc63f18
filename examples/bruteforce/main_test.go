package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestOnlyFailedLoginsCount(t *testing.T) {
	t.Parallel()
	rdb, redis := apptest.Redis(t)
	now := time.Now()
	redis.SetTime(now)
	handler, err := newServer(rdb, checkPassword)
	require.NoError(t, err)
	browser := apptest.Serve(t, handler).Browser(t)
	logIn := func(name, password string, want int) {
		t.Helper()
		status, _ := browser.Do(t, "POST", "/login", "name", name, "password", password)
		require.Equal(t, want, status)
	}
	for range 15 {
		logIn("alice", "secret", http.StatusOK)
	}
	for i := range 10 {
		logIn(fmt.Sprint("user", i), "guess", http.StatusUnauthorized)
	}
	logIn("user10", "guess", http.StatusTooManyRequests) // the address
	for range 2 {
		now = now.Add(time.Minute)
		redis.SetTime(now)
		for range 10 {
			logIn("bob", "guess", http.StatusUnauthorized)
		}
	}
	now = now.Add(time.Minute)
	redis.SetTime(now)
	logIn("bob", "guess", http.StatusTooManyRequests) // the account
	logIn("carol", "guess", http.StatusUnauthorized)
}

// post returns the status of a login as alice.
func post(ctx context.Context, handler http.Handler, address, password string) int {
	form := url.Values{"name": {"alice"}, "password": {password}}
	r := httptest.NewRequestWithContext(ctx, "POST", "/login", strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.RemoteAddr = address + ":1234"
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w.Code
}

func TestSimultaneousLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		handler, err := newServer(rdb, func(name, password string) bool {
			time.Sleep(100 * time.Millisecond) // so that all attempts overlap
			return checkPassword(name, password)
		})
		require.NoError(t, err)
		atOnce := func(address, password string) map[int]int {
			var mu sync.Mutex
			var logins sync.WaitGroup
			statuses := map[int]int{}
			for range 25 {
				logins.Go(func() {
					status := post(t.Context(), handler, address, password)
					mu.Lock()
					defer mu.Unlock()
					statuses[status]++
				})
			}
			logins.Wait()
			return statuses
		}
		for range 2 {
			require.Equal(t, map[int]int{200: 10, 429: 15}, atOnce("192.0.2.1", "secret"), "correct logins leave no count")
		}
		require.Equal(t, map[int]int{401: 10, 429: 15}, atOnce("192.0.2.2", "guess"))
		require.Equal(t, map[int]int{429: 25}, atOnce("192.0.2.2", "guess"))
		require.Equal(t, map[int]int{200: 10, 429: 15}, atOnce("192.0.2.1", "secret"), "a denied address costs the account nothing")
		require.Equal(t, map[int]int{401: 10, 429: 15}, atOnce("192.0.2.3", "guess"))
		require.Equal(t, map[int]int{429: 25}, atOnce("192.0.2.4", "guess"), "the logins have not erased earlier guesses")
	})
}

func TestHangingUpDuringThePasswordCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		var hangUp context.CancelFunc
		handler, err := newServer(rdb, func(name, password string) bool {
			hangUp()
			return checkPassword(name, password)
		})
		require.NoError(t, err)
		logIn := func(password string) int {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			hangUp = cancel
			return post(ctx, handler, "192.0.2.1", password)
		}
		for range 25 {
			require.Equal(t, http.StatusOK, logIn("secret"))
		}
		for range 10 {
			require.Equal(t, http.StatusUnauthorized, logIn("guess"))
		}
		require.Equal(t, http.StatusTooManyRequests, logIn("guess"))
	})
}

func TestAGuesserDoesNotLearnTheRemainingAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		handler, err := newServer(rdb, checkPassword)
		require.NoError(t, err)
		var w *httptest.ResponseRecorder
		for range 11 {
			w = httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest("POST", "/login?name=alice&password=guess", nil))
			require.Empty(t, w.Header().Get("RateLimit")+w.Header().Get("RateLimit-Policy"))
		}
		require.Equal(t, http.StatusTooManyRequests, w.Code)
		require.Equal(t, "60", w.Header().Get("Retry-After"))
	})
}
