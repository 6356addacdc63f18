package system_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// A breaker is a wrapper of a client. Once it is open, it returns the error of fail and leaves the
// commands untouched.
type breaker struct {
	*redis.Client
	open atomic.Bool
	fail func(context.Context) error
}

func (b *breaker) Process(ctx context.Context, cmd redis.Cmder) error {
	if b.open.Load() {
		return b.fail(ctx)
	}
	return b.Client.Process(ctx, cmd)
}

func (b *breaker) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	if b.open.Load() {
		return nil, b.fail(ctx)
	}
	return b.Client.Pipelined(ctx, fn)
}

// failEveryCall passes the error of each call behind an open breaker to look.
func failEveryCall(t *testing.T, fail func(context.Context) error, look func(t *testing.T, call string, err error)) {
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		b := &breaker{Client: s.Client(t, redistest.ObeyContext), fail: fail}
		all := newService(t, b).all()
		b.open.Store(true)
		for name, op := range all {
			err := op(ctx)
			require.Error(t, err, name)
			assertNoStutter(t, err)
			look(t, name, err)
		}
		b.open.Store(false)
		redistest.Sleep(time.Minute) // for cleanups in the background
	})
}

func assertNoStutter(t *testing.T, err error) {
	t.Helper()
	for _, name := range patterns {
		assert.LessOrEqual(t, strings.Count(" "+err.Error(), " "+name+": "), 1, err.Error())
	}
}

func TestErrorsOfAWrapperAreReturned(t *testing.T) {
	t.Parallel()
	open := errors.New("the circuit is open")
	failEveryCall(t, func(context.Context) error { return open }, func(t *testing.T, call string, err error) {
		assert.ErrorIs(t, err, open, call)
	})
}

func TestOwnTimeoutsAreNotTheCallersDeadline(t *testing.T) {
	t.Parallel()
	for _, hang := range []func(context.Context) error{
		func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		func(ctx context.Context) error { <-ctx.Done(); return fmt.Errorf("read: %w", ctx.Err()) },
	} {
		failEveryCall(t, hang, func(t *testing.T, call string, err error) {
			assert.NotErrorIs(t, err, context.DeadlineExceeded, call)
		})
	}
}

type errorReply string

func (e errorReply) Error() string { return string(e) }
func (errorReply) RedisError()     {}

func TestErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	for reply, cure := range map[errorReply]string{
		"MOVED 1 127.0.0.1:7001": "use redispatterns.Connect",
		"ERR Error running script: Wrong number of args calling Redis command From Lua script": "upgrade to Redis 7",
	} {
		failEveryCall(t, func(context.Context) error { return reply }, func(t *testing.T, call string, err error) {
			assert.ErrorContains(t, err, cure, call)
		})
	}
}

// TestProxyTimeout also checks what docs/guarantees.md says about retries.
func TestProxyTimeout(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var timesOut atomic.Bool
		rdb := s.Client(t)
		rdb.AddHook(redistest.Around(func(_ []redis.Cmder, send func() error) error {
			if err := send(); redis.HasErrorPrefix(err, "NOSCRIPT") || !timesOut.Swap(false) {
				return err
			}
			return errorReply("upstream failure")
		}))
		app := newService(t, rdb)
		app.all().succeed(t)
		for name, op := range app.idempotent() {
			timesOut.Store(true)
			assert.NoError(t, op(ctx), name)
			assert.False(t, timesOut.Load(), "%s has met no timeout", name)
		}
		errs := map[string]error{}
		for name, op := range app.atMostOnce() {
			timesOut.Store(true)
			errs[name] = op(ctx)
		}
		require.ErrorIs(t, errs["ratelimit Allow"], ratelimit.ErrNoReply)
		require.ErrorIs(t, errs["ranking Increment"], ranking.ErrNoReply)
		require.ErrorContains(t, errs["lock ForceUnlock"], "no reply")
		alice, err := app.board.Get(ctx, "alice")
		require.NoError(t, err)
		require.EqualValues(t, 3, alice.Score)

		next, err := app.locks.Mutex(serviceTag).TryLock(ctx)
		require.NoError(t, err)
		require.NoError(t, app.locks.Mutex(serviceTag).ForceUnlock(ctx))
		require.ErrorIs(t, next.Release(ctx), lock.ErrLost, "a retry of ForceUnlock evicts the next holder")
	})
}

func TestRefusalsSurviveAHookThatWrapsErrors(t *testing.T) {
	t.Parallel()
	rdb := redistest.Mini(t).Client(t)
	rdb.AddHook(redistest.WrapErrors)
	app, rival := newService(t, rdb), newService(t, rdb)
	refused := func(want error) func(any, error) {
		return func(_ any, err error) {
			t.Helper()
			require.ErrorIs(t, err, want)
			assertNoStutter(t, err)
		}
	}
	require.NoError(t, app.store.EndAll(ctx, "alice"))
	_, err := rival.locks.Mutex("m").TryLock(ctx)
	require.NoError(t, err)
	refused(session.ErrNotFound)(app.store.Load(ctx, app.token))
	refused(ranking.ErrNotFound)(app.board.Get(ctx, "nobody"))
	refused(ranking.ErrNotFound)(app.shards.Get(ctx, "nobody"))
	refused(lock.ErrNotAcquired)(app.locks.Mutex("m").TryLock(ctx))
}

// strictMath makes math.min and math.max reject strings. Lua 5.1 converts them to numbers, but the
// Lua 5.4 of Dragonfly and Garnet compares them as text.
const strictMath = `local function strict(f) return function(...)
  for _, v in ipairs({...}) do if type(v) ~= 'number' then error('tonumber is missing') end end
  return f(...)
end end
local math = setmetatable({min = strict(math.min), max = strict(math.max)}, {__index = math})
`

func TestEveryMethodWithWrappedErrorsAndStrictLua(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	s, _ := redistest.Own(t) // its script cache is empty, so every call falls back to EVAL
	for name, run := range packages {
		rdb := s.Client(t)
		rdb.AddHook(redistest.WrapErrors)
		rdb.AddHook(redistest.Around(func(cmds []redis.Cmder, send func() error) error {
			for _, cmd := range cmds {
				if cmd.Name() == "eval" {
					cmd.Args()[1] = fmt.Sprint(strictMath, cmd.Args()[1])
				}
			}
			err := send()
			assert.NotContains(t, fmt.Sprint(err), "tonumber is missing", name) // also where no caller sees it
			return err
		}))
		_, err := try(run, login{"default", s.Client(t)}, rdb, false)
		assert.NoError(t, err, name)
	}
}

func TestWrongPasswordIsLoggedOnce(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		token := newService(t, s.Client(t)).token
		s.Mini.RequireAuth("right")
		rdb := s.Client(t, func(o *redis.Options) { o.Password = "hunter2" })
		store, err := session.New[user](rdb, nil)
		require.NoError(t, err)
		manager, err := session.NewManager(store, &session.ManagerOptions{Bearer: true})
		require.NoError(t, err)
		limited := func(policy ratelimit.FailurePolicy) func(http.Handler) http.Handler {
			l, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(5), &ratelimit.Options{OnFailure: policy})
			require.NoError(t, err)
			return l.Middleware(ratelimit.ClientIP(), nil)
		}
		for name, tt := range map[string]struct {
			middleware func(http.Handler) http.Handler
			statuses   map[int]int
		}{
			"Require":       {manager.Require, map[int]int{503: 20}},
			"FailWithError": {limited(ratelimit.FailWithError), map[int]int{503: 20}},
			"FailOpen":      {limited(ratelimit.FailOpen), map[int]int{200: 20}},
			"FailLocal":     {limited(ratelimit.FailLocal), map[int]int{200: 5, 429: 15}},
		} {
			log, statuses := redistest.CaptureLog(t), map[int]int{}
			handler := tt.middleware(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			for range 20 {
				w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
				r.Header.Set("Authorization", "Bearer "+token)
				handler.ServeHTTP(w, r)
				statuses[w.Code]++
			}
			require.Equal(t, tt.statuses, statuses, name)
			require.Len(t, log.Lines(), 1, name)
			require.Contains(t, log.Lines()[0], "WRONGPASS", name)
			require.NotContains(t, log.Lines()[0], "hunter2", name)
		}
	})
}
