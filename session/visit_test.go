package session_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// A request costs nothing unless it calls Get, and then one round trip. Visitors without a session do not create one.
func TestGetLoadsOnce(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	n := redistest.Count(c)
	m := newManager(t, c, nil, nil)
	cookie := login(t, m, tanaka)
	n.Reset()
	serve(m, func(http.ResponseWriter, *http.Request) {}, cookie)
	for _, odd := range []*http.Cookie{{Name: cookie.Name, Value: "whatever"}, {Name: "other", Value: cookie.Value}} {
		require.ErrorIs(t, second(current(m, odd)), session.ErrNotFound)
	}
	require.Zero(t, n.Trips())

	for _, cookie := range []*http.Cookie{cookie, unknown(0)} {
		n.Reset()
		resp := serve(m, func(_ http.ResponseWriter, r *http.Request) {
			var all sync.WaitGroup
			got := make([]*session.Session[user], 20)
			for i := range got {
				all.Go(func() { got[i], _ = m.Get(r.Context()) })
			}
			all.Wait()
			for _, sess := range got {
				require.Same(t, got[0], sess)
			}
		}, cookie)
		require.Equal(t, 1, n.Trips())
		require.Empty(t, resp.Cookies())
	}
	require.EqualValues(t, 1, c.DBSize(ctx).Val())
}

// Concurrent calls in one request share a failure. Otherwise they would time out one after the other.
func TestParallelGetsOfAHangingRedis(t *testing.T) {
	t.Parallel()
	h := &hanging{Client: redistest.Mini(t).Client(t), end: make(chan struct{})}
	defer close(h.end)
	m := newManager(t, h, &session.Options{Timeout: 300 * time.Millisecond}, nil)
	cookie := login(t, m, tanaka)
	h.hangs = func(redis.Cmder) bool { return true }
	serve(m, func(_ http.ResponseWriter, r *http.Request) {
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				if _, err := m.Get(r.Context()); err == nil || errors.Is(err, session.ErrNotFound) {
					t.Error(err)
				}
			})
		}
		all.Wait()
	}, cookie)
	require.Less(t, h.waiting.Load(), int32(10)) // 1, if all begin within the timeout
}

func TestObserverCallsGet(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	var m, other *session.Manager[user]
	nested := map[session.EventKind]error{}
	observer := session.ObserverFunc(func(ctx context.Context, e session.Event) {
		nested[e.Kind] = second(m.Get(ctx))
		require.ErrorIs(t, second(other.Get(ctx)), session.ErrNotFound, "another Manager is not loading")
	})
	m = newManager(t, c, &session.Options{UserField: "user_id", Observer: observer}, nil)
	other = newManager(t, c, nil, &session.ManagerOptions{Cookie: "other"})
	both := func(h http.HandlerFunc, cookies ...*http.Cookie) *http.Response {
		return serve(m, other.Middleware(h).ServeHTTP, cookies...)
	}
	cookie := both(func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, second(m.GetOrStart(w, r)))
		require.NoError(t, second(m.Start(w, r, tanaka)))
		require.NoError(t, second(m.Rotate(w, r)))
	}).Cookies()[0]
	require.Contains(t, nested, session.Rotated)
	require.NoError(t, nested[session.Rotated])

	makeDue(t, c, id(cookie))
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	both(func(_ http.ResponseWriter, r *http.Request) {
		s.Mini.SetError("ERR broken")
		require.ErrorContains(t, second(m.Get(r.Context())), "ERR broken")
		s.Mini.SetError("")
		require.NoError(t, second(m.Get(r.Context())), "a failed load is tried again")
	}, cookie)
	for _, kind := range []session.EventKind{session.Unavailable, session.Failed} {
		require.EqualError(t, nested[kind], "session: get: the session is still being loaded", kind)
	}
}

// onRecord is a log handler that passes on the context of each record.
type onRecord struct {
	slog.Handler
	call func(context.Context)
}

func (h onRecord) Handle(ctx context.Context, _ slog.Record) error {
	h.call(ctx)
	return nil
}

func TestLogHandlerCallsGet(t *testing.T) {
	redistest.CaptureLog(t) // which restores the default logger
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	cookie := login(t, m, tanaka)
	var nested error
	slog.SetDefault(slog.New(onRecord{slog.Default().Handler(), func(ctx context.Context) { nested = second(m.Get(ctx)) }}))
	makeDue(t, c, id(cookie))
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	require.Equal(t, http.StatusOK, statusOf(m.RequireUser(okay), cookie))
	require.ErrorContains(t, nested, "still being loaded")
}
