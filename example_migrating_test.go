package redispatterns_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// The programs of docs/migrating.md.

func ship(_ context.Context, order string) error {
	fmt.Println("shipping", order)
	return nil
}

func fromRedsync(ctx context.Context, rdb *redis.Client) error {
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

// A lock with a key that an older program uses too.
func Example_fromRedsync() {
	rdb, stop := startRedis()
	defer stop()
	ctx := context.Background()
	fmt.Println(fromRedsync(ctx, rdb))

	rdb.Set(ctx, "order:12345", "the value of an old process", time.Minute)
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fmt.Println(errors.Is(fromRedsync(ctx, rdb), lock.ErrNotAcquired))
	// Output:
	// shipping 12345
	// <nil>
	// true
}

func fromRedisRate(ctx context.Context, rdb *redis.Client) error {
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

func Example_fromRedisRate() {
	rdb, stop := startRedis()
	defer stop()
	fmt.Println(fromRedisRate(context.Background(), rdb))
	// Output: <nil>
}

func fromUlule(rdb *redis.Client, api http.Handler) (http.Handler, error) {
	limit, err := ratelimit.ParseLimit("100-M")
	if err != nil {
		return nil, err
	}
	limiter, err := ratelimit.NewFixedWindow(rdb, "api", limit, nil)
	if err != nil {
		return nil, err
	}
	headers := &ratelimit.MiddlewareOptions{LegacyHeaders: true, ResetAsEpoch: true}
	return limiter.Middleware(ratelimit.ClientIP(), headers)(api), nil
}

// The configuration and the headers of ulule/limiter stay as they are.
func Example_fromUlule() {
	rdb, stop := startRedis()
	defer stop()
	handler, err := fromUlule(rdb, http.NotFoundHandler())
	if err != nil {
		fmt.Println(err)
		return
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	fmt.Println(w.Header().Get("X-RateLimit-Remaining"), "of", w.Header().Get("X-RateLimit-Limit"))
	// Output: 99 of 100
}

// A leaderboard opens a sorted set that other code has written.
func Example_fromSortedSet() {
	rdb, stop := startRedis()
	defer stop()
	ctx := context.Background()
	rdb.ZAdd(ctx, "game:scores", redis.Z{Member: "alice", Score: 90}, redis.Z{Member: "bob", Score: 70})

	board, err := ranking.New(rdb, "game:scores", &ranking.Options{NoPrefix: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	entry, err := board.Increment(ctx, "bob", 5)
	fmt.Println(entry.Rank, rdb.ZScore(ctx, "game:scores", "bob").Val(), err)
	// Output: 2 75 <nil>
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

// Visitors with an older kind of session stay logged in.
func Example_fromSCS() {
	rdb, stop := startRedis()
	defer stop()
	store, err := session.New[member](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		fmt.Println(err)
		return
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	oldUser := func(r *http.Request) int64 {
		if _, err := r.Cookie("session"); err != nil {
			return 0
		}
		return 42
	}
	account := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if sess, err := sessions.Get(r.Context()); err == nil {
			fmt.Print("user ", sess.Data.UserID, ": ")
		}
	})
	handler := sessions.Middleware(adoptSCS(sessions, oldUser, sessions.RequireUser(account)))
	visit := func(cookies ...*http.Cookie) []*http.Cookie {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		for _, c := range cookies {
			r.AddCookie(c)
		}
		handler.ServeHTTP(w, r)
		fmt.Println(w.Code)
		return w.Result().Cookies()
	}
	visit()
	fresh := visit(&http.Cookie{Name: "session", Value: "of scs"})
	visit(fresh...)
	// Output:
	// 401
	// user 42: 200
	// user 42: 200
}
