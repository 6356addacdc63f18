package redispatterns_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// The programs of docs/testing.md.

// newRedis returns an empty Redis and a client for it.
func newRedis(t *testing.T) (*miniredis.Miniredis, *redis.Client) {
	t.Helper()
	server := miniredis.RunT(t)
	server.ClockTTL(true) // without this, keys never expire
	rdb := redis.NewClient(&redis.Options{Addr: server.Addr()})
	t.Cleanup(func() { rdb.Close() })
	return server, rdb
}

func TestYourHandler(t *testing.T) {
	type User struct {
		Name string `redis:"name"`
	}
	_, rdb := newRedis(t)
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

// newVirtualRedis returns a client of an empty Redis that shares the clock of a synctest bubble.
func newVirtualRedis(t *testing.T) *redis.Client {
	server := miniredis.NewMiniRedis() // not started: the client calls it directly
	server.ClockTTL(true)
	rdb := redis.NewClient(&redis.Options{
		Addr: "127.0.0.1:6379",
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			conn, err := server.Dial()
			return &bufferedConn{Conn: conn}, err
		},
	})
	t.Cleanup(func() { rdb.Close() })
	return rdb
}

// bufferedConn writes in the background, as a socket does. On miniredis's unbuffered connection, a
// pipeline above 4 KiB would time out.
type bufferedConn struct {
	net.Conn
	written chan struct{} // closed when the latest write has ended
}

func (c *bufferedConn) Write(p []byte) (int, error) {
	data, previous, written := bytes.Clone(p), c.written, make(chan struct{})
	c.written = written
	go func() {
		defer close(written)
		if previous != nil {
			<-previous
		}
		c.Conn.Write(data) // after a failure, the next read fails too
	}()
	return len(p), nil
}

func TestYourLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter, err := ratelimit.NewFixedWindow(newVirtualRedis(t), "export", ratelimit.Daily(1, nil), nil)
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

func TestVirtualTimeAdvancesEveryLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb, hourly := newVirtualRedis(t), ratelimit.PerHour(1)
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
		check(ratelimit.NewSlidingWindow(rdb, "log", hourly, opts))
		check(ratelimit.NewSlidingCounter(rdb, "counter", hourly, opts))
		check(ratelimit.NewTokenBucket(rdb, "bucket", hourly, opts))
		check(ratelimit.NewRules(rdb, "rules", []ratelimit.Rule{{Name: "day", Limit: ratelimit.Daily(1, nil)}}, opts))
	})
}

func TestYourWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := lock.New(newVirtualRedis(t), nil)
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

func TestYourServiceWithoutRedis(t *testing.T) {
	server, rdb := newRedis(t)
	store, err := session.New[member](rdb, nil)
	if err != nil {
		t.Fatal(err)
	}
	server.SetError("LOADING Redis is loading the dataset in memory") // or server.Close()
	if _, err := store.Start(t.Context(), member{UserID: 42}); err == nil {
		t.Fatal("want an error")
	}
}

func TestVirtualRedisTakesLongPipelines(t *testing.T) {
	type User struct {
		Name string `redis:"name"`
	}
	synctest.Test(t, func(t *testing.T) {
		store, err := session.New[User](newVirtualRedis(t), &session.Options{UserField: "name"})
		if err != nil {
			t.Fatal(err)
		}
		for range 200 { // several times go-redis's write buffer
			if _, err := store.Start(t.Context(), User{Name: "alice"}); err != nil {
				t.Fatal(err)
			}
		}
		if err := store.EndAll(t.Context(), "alice"); err != nil {
			t.Fatal(err)
		}
		if left, err := store.List(t.Context(), "alice"); err != nil || len(left) > 0 {
			t.Fatal(len(left), err)
		}
	})
}
