package session_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestEvents(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		var got []session.Event
		expect := func(want ...session.Event) {
			t.Helper()
			require.Equal(t, want, got)
			got = nil
		}
		event := func(kind session.EventKind, id string) session.Event {
			return session.Event{Kind: kind, ID: id, User: "42"}
		}
		c, p := s.Client(t), s.Proxy(t)
		store := newStore[user](t, p.Client(t), &session.Options{
			UserField: "user_id", MaxPerUser: 1,
			Observer: session.ObserverFunc(func(_ context.Context, e session.Event) { got = append(got, e) }),
		})
		phone, guest := start(t, store, tanaka), start(t, store, user{})
		expect(event(session.Started, phone.ID), session.Event{Kind: session.Started, ID: guest.ID})
		require.NoError(t, writes["rotate"](guest, logIn))
		expect(event(session.Assigned, guest.ID), event(session.Displaced, phone.ID), event(session.Rotated, guest.ID))
		p.CloseAfter(1, "eval")
		require.NoError(t, guest.End(ctx))
		require.NoError(t, guest.End(ctx))
		expect(event(session.Ended, guest.ID))

		missed := start(t, store, tanaka)
		evictIndex(t, c)
		listed := start(t, store, tanaka)
		got = nil
		require.NoError(t, store.EndAll(ctx, "42"))
		require.False(t, survivesRenewal(t, c, store, missed.Token()))
		expect(event(session.Ended, listed.ID), event(session.Ended, missed.ID))

		sess := start(t, store, tanaka)
		require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
		require.True(t, survivesRenewal(t, c, store, sess.Token()))
		require.Len(t, got, 2)
		require.Equal(t, session.Failed, got[1].Kind)
		require.ErrorContains(t, got[1].Err, "WRONGTYPE")
		require.NotContains(t, fmt.Sprintf("%+v", got), sess.Token()[21:])
	})
}

// events is an Observer for tests with one caller at a time.
type events []session.Event

func (e *events) Observe(_ context.Context, event session.Event) { *e = append(*e, event) }

// take returns the events of a kind, and forgets all.
func (e *events) take(kind session.EventKind) (taken []session.Event) {
	for _, event := range *e {
		if event.Kind == kind {
			taken = append(taken, event)
		}
	}
	*e = nil
	return taken
}

func TestKindNames(t *testing.T) {
	t.Parallel()
	var names []string
	for kind := range session.EventKind(9) {
		names = append(names, kind.String())
	}
	require.Equal(t, "EventKind(0) started rotated ended displaced failed assigned unavailable EventKind(8)", strings.Join(names, " "))
}

func TestAssigned(t *testing.T) {
	t.Parallel()
	var seen events
	store := newStore[user](t, redistest.Mini(t).Client(t), &session.Options{UserField: "user_id", Observer: &seen})
	for name, write := range writes {
		start(t, store, tanaka)
		sess := start(t, store, user{})
		require.NoError(t, write(sess, rename))
		require.Empty(t, seen.take(session.Assigned), name)
		for _, id := range []int64{42, 43} {
			require.NoError(t, write(sess, func(u *user) { u.UserID = id }))
			require.Equal(t, []session.Event{{Kind: session.Assigned, ID: sess.ID, User: fmt.Sprint(id)}}, seen.take(session.Assigned), name)
		}
		require.NoError(t, write(sess, rename))
		require.NoError(t, write(sess, func(u *user) { u.UserID = 0 }))
		require.Empty(t, seen.take(session.Assigned), name)
	}
}

// loadsAndLogins returns the calls that can emit Unavailable.
func loadsAndLogins(t *testing.T, store *session.Store[user]) map[string]func(context.Context) error {
	m, err := session.NewManager(store, nil)
	require.NoError(t, err)
	sess := start(t, store, tanaka)
	handle := func(call func(http.ResponseWriter, *http.Request) error, cookies ...*http.Cookie) func(context.Context) error {
		return func(ctx context.Context) (err error) {
			serveRequest(m, func(w http.ResponseWriter, r *http.Request) { err = call(w, r) }, request(ctx), cookies...)
			return err
		}
	}
	get := func(_ http.ResponseWriter, r *http.Request) error { return second(m.Get(r.Context())) }
	getOrStart := func(w http.ResponseWriter, r *http.Request) error { return second(m.GetOrStart(w, r)) }
	logIn := func(w http.ResponseWriter, r *http.Request) error { return second(m.Start(w, r, tanaka)) }
	remember := func(w http.ResponseWriter, r *http.Request) error { return second(m.Remember(w, r, tanaka, time.Hour)) }
	return map[string]func(context.Context) error{
		"Load":                  func(ctx context.Context) error { return second(store.Load(ctx, sess.Token())) },
		"Peek":                  func(ctx context.Context) error { return second(store.Peek(ctx, sess.Token())) },
		"Reload":                sess.Reload,
		"Store.Start":           func(ctx context.Context) error { return second(store.Start(ctx, tanaka)) },
		"Store.Remember":        func(ctx context.Context) error { return second(store.Remember(ctx, tanaka, time.Hour)) },
		"Get":                   handle(get, m.Cookie(sess), unknown(0)),
		"GetOrStart":            handle(getOrStart, m.Cookie(sess)),
		"GetOrStart of a guest": handle(getOrStart),
		"Start":                 handle(logIn),
		"Start with a cookie":   handle(logIn, m.Cookie(sess)),
		"Remember":              handle(remember),
	}
}

func TestUnavailable(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var seen events
		h := &hanging{Client: s.Client(t), end: make(chan struct{})}
		defer close(h.end)
		store := newStore[user](t, h, &session.Options{UserField: "user_id", Observer: &seen})
		calls := loadsAndLogins(t, store)
		expect := func(want int, situation string, limit func() (context.Context, context.CancelFunc)) {
			t.Helper()
			for name, call := range calls {
				ctx, cancel := limit()
				err := call(ctx)
				cancel()
				require.Error(t, err, "%s: %s", situation, name)
				got := seen.take(session.Unavailable)
				require.Len(t, got, want, "%s: %s", situation, name)
				if want > 0 {
					require.Equal(t, err, got[0].Err, "%s: %s", situation, name)
				}
			}
		}
		deadline := func(d time.Duration) func() (context.Context, context.CancelFunc) {
			return func() (context.Context, context.CancelFunc) { return context.WithTimeout(ctx, d) }
		}
		expect(0, "a deadline that had passed", deadline(-time.Second))
		s.Mini.SetError("LOADING Redis is loading the dataset in memory")
		expect(1, "an error reply", deadline(time.Minute))
		require.ErrorIs(t, second(store.Start(ctx, user{Username: strings.Repeat("x", 1<<15)})), session.ErrTooLarge)
		require.Error(t, second(store.Remember(ctx, tanaka, 0)))
		require.ErrorIs(t, second(store.Load(ctx, "malformed")), session.ErrNotFound)
		s.Mini.SetError("")
		require.ErrorIs(t, second(store.Load(ctx, unknown(0).Value)), session.ErrNotFound)
		require.Empty(t, seen)

		h.hangs = func(redis.Cmder) bool { return true }
		expect(1, "no reply", deadline(time.Minute))
		expect(1, "no reply before the deadline", deadline(time.Second))
		expect(0, "the client hangs up", func() (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(time.Second, cancel)
			return ctx, cancel
		})
	})
}

func TestUnavailableInTheSecondStepOfALogin(t *testing.T) {
	t.Parallel()
	var seen events
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "user_id", Observer: &seen})
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	err := second(store.Start(ctx, tanaka))
	require.ErrorContains(t, err, "WRONGTYPE")
	require.Equal(t, []session.Event{{Kind: session.Unavailable, User: "42", Err: err}}, seen.take(session.Unavailable))
}

func TestObserverDoesNotSilenceTheLog(t *testing.T) {
	var seen events
	logs, c := redistest.CaptureLog(t), redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "user_id", Observer: &seen})
	sess := start(t, store, tanaka)
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	for range 3 {
		require.True(t, survivesRenewal(t, c, store, sess.Token()))
	}
	require.Len(t, seen.take(session.Failed), 3)
	require.NotEmpty(t, logs.Lines())
	require.Contains(t, logs.Lines()[0], "session: renew: ")
}

func TestHooksSeeNoValues(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	var seen strings.Builder
	c.AddHook(onScript(func(cmd redis.Cmder) { seen.WriteString(cmd.String()) }))
	sess := start(t, newStore[user](t, c, nil), tanaka)
	for _, write := range writes {
		require.NoError(t, write(sess, rename))
	}
	require.Contains(t, seen.String(), "username")
	require.NotContains(t, seen.String(), "tanaka")
}
