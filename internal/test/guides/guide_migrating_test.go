package guides_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// The Go blocks of docs/migrating.md.

func TestFromCmdable(t *testing.T) {
	inBubble(t, func(t *testing.T, inMemory *memredis.Client) {
		var cmdable redis.Cmdable = inMemory.Client

		rdb, ok := cmdable.(redispatterns.Client)
		require.True(t, ok)
		require.NoError(t, fromRedisRate(t.Context(), rdb))

		cmdable = inMemory.Pipeline()
		_, ok = cmdable.(redispatterns.Client)
		require.False(t, ok, "a pipeline is not a client")
	})
}

func fromRedsync(ctx context.Context, rdb redispatterns.Client, ship func(context.Context, string) error) error {
	locks, err := lock.New(rdb, &lock.Options{NoPrefix: true}) // once per process
	if err != nil {
		return err
	}
	defer locks.Close()

	// Was: rs.NewMutex("order:12345", redsync.WithExpiry(time.Minute))
	mutex := locks.Mutex("order:12345").WithTTL(time.Minute)
	return lock.Do(ctx, mutex.Lock, func(ctx context.Context, _ *lock.Lease) error {
		return ship(ctx, "12345")
	})
}

func TestFromRedsync(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		var shipping, shipped atomic.Int32
		ship := func(context.Context, string) error {
			assert.EqualValues(t, 1, shipping.Add(1), "two new servers ship at once")
			defer shipping.Add(-1)
			time.Sleep(2 * time.Minute) // longer than the TTL
			assert.False(t, rdb.SetNX(ctx, "order:12345", "old server", time.Minute).Val(), "an old server gets the lock")
			shipped.Add(1)
			return nil
		}

		// redsync and redislock lock with SET NX.
		require.True(t, rdb.SetNX(ctx, "order:12345", "old server", time.Minute).Val())
		var servers sync.WaitGroup
		for range 2 {
			servers.Go(func() { assert.NoError(t, fromRedsync(ctx, rdb, ship)) })
		}
		redistest.Sleep(3 * time.Second)
		require.Zero(t, shipping.Load(), "the old server holds the lock")
		require.NoError(t, rdb.Del(ctx, "order:12345").Err())
		servers.Wait()
		require.EqualValues(t, 2, shipped.Load())
		require.Zero(t, rdb.Exists(ctx, "order:12345").Val())
	})
}

func TestFromRedsyncFails(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx, hangUp := context.WithCancel(t.Context())
		defer hangUp()
		require.ErrorIs(t, fromRedsync(ctx, rdb, func(ctx context.Context, _ string) error {
			hangUp()
			return ctx.Err()
		}), context.Canceled)
		require.Zero(t, rdb.Exists(t.Context(), "order:12345").Val(), "the lock is released all the same")

		rdb.SetDown(true)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := fromRedsync(ctx, rdb, func(context.Context, string) error { return nil })
		require.Error(t, err)
		require.NotErrorIs(t, err, lock.ErrNotAcquired)
	})
}

func fromRedisRate(ctx context.Context, rdb redispatterns.Client) error {
	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerSecond(10), nil) // once per process
	if err != nil {
		return err
	}
	// Was: limiter.Allow(ctx, "user42", redis_rate.PerSecond(50))
	result, err := limiter.WithLimit(ratelimit.PerSecond(50)).Allow(ctx, "user42")
	if err != nil {
		return err
	}
	if !result.Allowed {
		return fmt.Errorf("try again in %v", result.RetryAfter)
	}
	return nil
}

func TestFromRedisRate(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		var requests sync.WaitGroup
		for range 50 {
			requests.Go(func() { assert.NoError(t, fromRedisRate(t.Context(), rdb)) })
		}
		requests.Wait()
		require.EqualError(t, fromRedisRate(t.Context(), rdb), "try again in 20ms")
		time.Sleep(20 * time.Millisecond)
		require.NoError(t, fromRedisRate(t.Context(), rdb))
		rdb.SetDown(true)
		require.ErrorIs(t, fromRedisRate(t.Context(), rdb), ratelimit.ErrUnavailable)
	})
}

func fromUlule(rdb redispatterns.Client, api http.Handler) (http.Handler, error) {
	limit, err := ratelimit.ParseLimit("100-M")
	if err != nil {
		return nil, err
	}
	limiter, err := ratelimit.NewAnchoredWindow(rdb, "api", limit, nil)
	if err != nil {
		return nil, err
	}
	headers := &ratelimit.MiddlewareOptions{LegacyHeaders: true, ResetAsEpoch: true}
	return limiter.Middleware(ratelimit.ClientIP(), headers)(api), nil
}

func TestFromUlule(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		handler, err := fromUlule(rdb, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		require.NoError(t, err)
		time.Sleep(40 * time.Second)
		first := visit(t.Context(), handler).Header()
		require.Equal(t, "100", first.Get("X-RateLimit-Limit"))
		require.Equal(t, "99", first.Get("X-RateLimit-Remaining"))
		require.Equal(t, strconv.FormatInt(time.Now().Unix()+60, 10), first.Get("X-RateLimit-Reset"))

		var requests sync.WaitGroup
		for range 99 {
			requests.Go(func() { assert.Equal(t, http.StatusOK, visit(t.Context(), handler).Code) })
		}
		requests.Wait()
		time.Sleep(59 * time.Second)
		require.Equal(t, http.StatusTooManyRequests, visit(t.Context(), handler).Code, "the window began at the first request")
		time.Sleep(time.Second)
		require.Equal(t, "99", visit(t.Context(), handler).Header().Get("X-RateLimit-Remaining"))
		rdb.SetDown(true)
		require.Equal(t, http.StatusServiceUnavailable, visit(t.Context(), handler).Code)
	})
}

func TestPeekDeniesOnceTheLimitIsUsedUp(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		limiter, err := ratelimit.NewAnchoredWindow(rdb, "api", ratelimit.PerMinute(2), nil)
		require.NoError(t, err)
		for _, hasRoom := range []bool{true, false} {
			result, err := limiter.Allow(t.Context(), "user42")
			require.NoError(t, err)
			require.True(t, result.Allowed)
			result, err = limiter.Peek(t.Context(), "user42")
			require.NoError(t, err)
			require.Equal(t, hasRoom, result.Allowed)
		}
	})
}

func visit(ctx context.Context, handler http.Handler, cookies ...*http.Cookie) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	for _, cookie := range cookies {
		r.AddCookie(cookie)
	}
	handler.ServeHTTP(w, r)
	return w
}

func TestFromSortedSet(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		require.NoError(t, rdb.ZAdd(ctx, "game:scores", redis.Z{Member: "alice", Score: 90}, redis.Z{Member: "bob", Score: 70}).Err())

		board, err := ranking.New(rdb, "game:scores", &ranking.Options{NoPrefix: true})
		require.NoError(t, err)
		var servers sync.WaitGroup
		for range 10 {
			servers.Go(func() { assert.NoError(t, rdb.ZIncrBy(ctx, "game:scores", 1, "bob").Err()) })
			servers.Go(func() {
				_, err := board.Increment(ctx, "bob", 2)
				assert.NoError(t, err)
			})
		}
		servers.Wait()
		entry, err := board.Get(ctx, "bob")
		require.NoError(t, err)
		require.EqualValues(t, 1, entry.Rank)
		require.EqualValues(t, 100, entry.Score)
		require.EqualValues(t, 100, rdb.ZScore(ctx, "game:scores", "bob").Val())
	})
}

type member struct {
	UserID int64 `redis:"user_id"`
}

// adoptSCS logs in visitors who have only an scs session. oldUser returns their user ID or 0,
// for example with scs's GetInt64(r.Context(), "user_id").
func adoptSCS(sessions *session.Manager[member], oldUser func(*http.Request) int64, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := oldUser(r); id != 0 {
			_, err := sessions.Get(r.Context())
			if errors.Is(err, session.ErrNotFound) {
				_, err = sessions.Start(w, r, member{UserID: id})
			}
			if err != nil {
				slog.ErrorContext(r.Context(), "adopt an scs session", "err", err)
				http.Error(w, "try again later", http.StatusServiceUnavailable)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// scsCookie has the name that scs uses, and that a Manager with Insecure, Domain or Path would use too.
var scsCookie = &http.Cookie{Name: "session", Value: "of-user-42"}

// fromSCS returns a page for members, which prints the user's ID.
func fromSCS(t *testing.T, rdb redispatterns.Client) http.Handler {
	store, err := session.New[member](rdb, &session.Options{UserField: "user_id"})
	require.NoError(t, err)
	sessions, err := session.NewManager(store, &session.ManagerOptions{Cookie: "sid", Domain: "example.com"})
	require.NoError(t, err)
	oldUser := func(r *http.Request) int64 {
		if cookie, err := r.Cookie(scsCookie.Name); err == nil && cookie.Value == scsCookie.Value {
			return 42
		}
		return 0
	}
	account := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sess, err := sessions.Get(r.Context()); err == nil {
			fmt.Fprint(w, sess.Data.UserID)
		}
	})
	return sessions.Middleware(adoptSCS(sessions, oldUser, sessions.RequireUser(account)))
}

func TestFromSCS(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx, handler := t.Context(), fromSCS(t, rdb)
		require.Equal(t, http.StatusUnauthorized, visit(ctx, handler).Code)

		// A page sends several requests at once. The browser keeps the cookie of any of them.
		var requests sync.WaitGroup
		var responses [3]*httptest.ResponseRecorder
		for i := range responses {
			requests.Go(func() { responses[i] = visit(ctx, handler, scsCookie) })
		}
		requests.Wait()
		for _, response := range responses {
			require.Equal(t, "42", response.Body.String())
			cookies := response.Result().Cookies()
			require.Len(t, cookies, 1)
			require.NotEqual(t, scsCookie.Name, cookies[0].Name)

			again := visit(ctx, handler, scsCookie, cookies[0])
			require.Equal(t, "42", again.Body.String())
			require.Empty(t, again.Result().Cookies(), "the visitor is adopted only once")
			require.Equal(t, "42", visit(ctx, handler, cookies[0]).Body.String(), "after the scs session has expired")
		}
	})
}

func TestFromSCSFails(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		handler := fromSCS(t, rdb)
		rdb.SetDown(true)
		require.Equal(t, http.StatusServiceUnavailable, visit(t.Context(), handler, scsCookie).Code)
		rdb.SetDown(false)

		hungUp, cancel := context.WithCancel(t.Context())
		cancel()
		visit(hungUp, handler, scsCookie)

		response := visit(t.Context(), handler, scsCookie)
		require.Equal(t, "42", response.Body.String(), "neither failure has cost the login")

		time.Sleep(500 * 24 * time.Hour)
		require.Equal(t, http.StatusUnauthorized, visit(t.Context(), handler, response.Result().Cookies()...).Code)
	})
}
