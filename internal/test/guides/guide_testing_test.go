package guides_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// The Go blocks of docs/testing.md.

func TestYourHandler(t *testing.T) {
	type User struct {
		Name string `redis:"name"`
	}
	rdb := memredis.New()
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "name"})
	if err != nil {
		t.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	handler := sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sess, err := sessions.Get(r.Context()); err == nil {
			fmt.Fprint(w, "hello, ", sess.Data.Name)
		}
	}))

	sess, err := store.Start(t.Context(), User{Name: "alice"})
	if err != nil {
		t.Fatal(err)
	}
	request, response := httptest.NewRequest("GET", "/me", nil), httptest.NewRecorder()
	request.AddCookie(sessions.Cookie(sess))
	handler.ServeHTTP(response, request)
	if response.Body.String() != "hello, alice" {
		t.Fatal(response.Code, response.Body)
	}
}

func TestYourLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		limiter, err := ratelimit.NewFixedWindow(rdb, "export", ratelimit.Daily(1, nil), nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []bool{true, false, true, false} {
			result, err := limiter.Allow(t.Context(), "alice")
			if err != nil || result.Allowed != want {
				t.Fatal(result, err)
			}
			time.Sleep(result.RetryAfter) // a day passes at once
		}
	})
}

func TestYourWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		locks, err := lock.New(rdb, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer locks.Close() // otherwise synctest reports a deadlock

		began := time.Now()
		var workers sync.WaitGroup
		defer workers.Wait()
		for range 2 {
			workers.Go(func() {
				lock.Do(t.Context(), locks.Mutex("report").Lock, func(context.Context, *lock.Lease) error {
					time.Sleep(time.Minute)
					return nil
				})
			})
		}
		time.Sleep(time.Second)
		err = lock.Do(t.Context(), locks.Mutex("report").Lock, func(context.Context, *lock.Lease) error { return nil })
		if err != nil || time.Since(began) < 2*time.Minute {
			t.Fatal("did not wait for both workers", err)
		}
	})
}

func TestYourOutage(t *testing.T) {
	rdb := memredis.New()
	defer rdb.Close()
	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerMinute(100), nil)
	if err != nil {
		t.Fatal(err)
	}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") })
	handler := limiter.Middleware(ratelimit.ClientIP(), nil)(api)
	expect := func(status int) {
		t.Helper()
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
		if response.Code != status {
			t.Fatal(response.Code, response.Body)
		}
	}

	rdb.SetDown(true)
	expect(http.StatusServiceUnavailable)
	rdb.SetDown(false)
	expect(http.StatusOK)
}

// openRedis connects to url. For "memory", it starts an empty Redis in this process.
func openRedis(ctx context.Context, url string) (redis.UniversalClient, error) {
	if url == "memory" {
		return memredis.New(), nil
	}
	return redispatterns.Connect(ctx, url)
}

func TestOpenRedis(t *testing.T) {
	for _, url := range []string{"memory", redistest.Mini(t).Options().Addr} {
		rdb, err := openRedis(t.Context(), url)
		require.NoError(t, err)
		require.NoError(t, rdb.Ping(t.Context()).Err())
		require.NoError(t, rdb.Close())
	}
}

func TestVirtualTimeAdvancesEveryLimiter(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		hourly := ratelimit.PerHour(1)
		opts := &ratelimit.Options{DenyCache: 10, BlockFor: time.Minute}
		check := func(limiter *ratelimit.Limiter, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range []bool{true, false, true, false} {
				result, err := limiter.Allow(t.Context(), "alice")
				if err != nil || result.Allowed != want {
					t.Fatal(result, err)
				}
				time.Sleep(result.RetryAfter)
			}
		}
		check(ratelimit.NewFixedWindow(rdb, "fixed", hourly, opts))
		check(ratelimit.NewAnchoredWindow(rdb, "anchored", hourly, opts))
		check(ratelimit.NewSlidingWindow(rdb, "log", hourly, opts))
		check(ratelimit.NewSlidingCounter(rdb, "counter", hourly, opts))
		check(ratelimit.NewTokenBucket(rdb, "bucket", hourly, opts))
		check(ratelimit.NewRules(rdb, "rules", []ratelimit.Rule{{Name: "day", Limit: ratelimit.Daily(1, nil)}}, opts))
	})
}
