package session_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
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

// Tokens in an address or a form get into logs, and other sites can send them.
func TestTokenOutsideTheCookie(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	cookie := login(t, m, tanaka)
	form := cookie.Name + "=" + cookie.Value
	r := httptest.NewRequest(http.MethodPost, "https://example.com/?"+form, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Authorization", "Bearer "+cookie.Value)
	r.Header.Set(cookie.Name, cookie.Value)
	serveRequest(m, func(_ http.ResponseWriter, r *http.Request) {
		require.ErrorIs(t, second(m.Get(r.Context())), session.ErrNotFound)
	}, r)
}

// A browser sends all cookies of a name whose path and domain match. The one that opens a session counts.
func TestTwoCookiesOfOneName(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	n := redistest.Count(c)
	m := newManager(t, c, nil, nil)
	good, stale, odd := login(t, m, tanaka), unknown(0), &http.Cookie{Name: "__Host-session", Value: "x"}
	for _, cookies := range [][]*http.Cookie{{good, stale}, {stale, good}, {odd, stale, stale, odd, good}} {
		got, err := current(m, cookies...)
		require.NoError(t, err)
		require.Equal(t, tanaka, got)
	}
	var many []*http.Cookie
	for i := range 50 {
		many = append(many, unknown(i))
	}
	n.Reset()
	require.ErrorIs(t, second(current(m, many...)), session.ErrNotFound)
	require.LessOrEqual(t, n.Trips(), 4)
}

func TestSecretInAPrintedContext(t *testing.T) {
	t.Parallel()
	m := newManager(t, redistest.Mini(t).Client(t), nil, nil)
	cookie := login(t, m, tanaka)
	serve(m, func(_ http.ResponseWriter, r *http.Request) {
		require.NoError(t, second(m.Get(r.Context())))
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			require.NotContains(t, fmt.Sprintf(verb, r.Context()), cookie.Value[21:], verb)
		}
	}, cookie)
}

func TestBearer(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, nil, &session.ManagerOptions{Bearer: true})
	cookie, app := login(t, m, user{Username: "cookie"}), login(t, m, user{Username: "header"})
	request := func(header string, h http.HandlerFunc) {
		r := httptest.NewRequest(http.MethodGet, "https://example.com/", nil)
		r.Header.Set("Authorization", header)
		serveRequest(m, h, r, cookie)
	}
	for header, want := range map[string]string{
		"": "cookie", "Basic dTpw": "cookie", "Bearer x": "", "Bearer": "",
		"Bearer " + app.Value: "header", "bearer   " + app.Value + " ": "header",
	} {
		request(header, func(_ http.ResponseWriter, r *http.Request) {
			sess, err := m.Get(r.Context())
			if want == "" {
				require.ErrorIs(t, err, session.ErrNotFound, header)
				return
			}
			require.NoError(t, err, header)
			require.Equal(t, want, sess.Data.Username, header)
		})
	}
	request("Bearer "+app.Value, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.End(w, r)) })
	requireGone(t, c, id(app))
	require.True(t, exists(t, c, id(cookie)))
}
