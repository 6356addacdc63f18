package ratelimit_test

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func TestGuideLimitByUser(t *testing.T) {
	type User struct {
		ID int64 `redis:"user_id"`
	}
	redistest.CaptureLog(t)
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
		require.NoError(t, err)
		sessions, err := session.NewManager(store, nil)
		require.NoError(t, err)
		limiter, err := ratelimit.NewSlidingCounter(rdb, "api", ratelimit.PerMinute(5), nil)
		require.NoError(t, err)
		var served atomic.Int32
		api := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served.Add(1) })
		mux := http.NewServeMux()

		perUser := limiter.Middleware(func(r *http.Request) (string, error) {
			sess, err := sessions.Get(r.Context())
			if err != nil {
				return "", err
			}
			return strconv.FormatInt(sess.Data.ID, 10), nil
		}, nil)
		mux.Handle("/api/", sessions.RequireUser(perUser(api)))

		logIn := func(id int64) []*http.Cookie {
			w := httptest.NewRecorder()
			sessions.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, err := sessions.Start(w, r, User{ID: id})
				require.NoError(t, err)
			})).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/login", nil))
			return w.Result().Cookies()
		}
		get := func(cookies []*http.Cookie) int {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/api/me", nil)
			for _, c := range cookies {
				r.AddCookie(c)
			}
			mux.ServeHTTP(w, r)
			return w.Code
		}

		require.Equal(t, http.StatusUnauthorized, get(nil))
		require.Equal(t, http.StatusUnauthorized, get(logIn(0)), "a guest")

		devices := [][]*http.Cookie{logIn(1), logIn(1)}
		var requests sync.WaitGroup
		for i := range 12 {
			requests.Go(func() { get(devices[i%2]) })
		}
		requests.Wait()
		require.EqualValues(t, 5, served.Load(), "a user's devices share the limit")
		require.Equal(t, http.StatusTooManyRequests, get(logIn(1)), "so does a new login")
		other := logIn(2)
		require.Equal(t, http.StatusOK, get(other))

		rdb.SetDown(true)
		require.Equal(t, http.StatusServiceUnavailable, get(other))
	})
}
