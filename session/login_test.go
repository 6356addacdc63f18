package session_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// The guest is the oldest session, but the latest login.
func TestMaxPerUserAfterAWrite(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", MaxPerUser: 2})
		for name, write := range writes {
			guest := start(t, store, user{})
			start(t, store, tanaka)
			phone := start(t, store, tanaka)
			require.NoError(t, write(guest, logIn))
			require.ElementsMatch(t, []string{guest.ID, phone.ID}, ids(t, store, "42"), name)
			laptop := start(t, store, tanaka)
			require.ElementsMatch(t, []string{guest.ID, laptop.ID}, ids(t, store, "42"), name)
		}
	})
}

// Not in virtual time: a pipeline that ends many sessions blocks miniredis's unbuffered connection.
func TestMaxPerUserWithParallelWrites(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", MaxPerUser: 2, Timeout: time.Minute})
		var all sync.WaitGroup
		for range 4 {
			for _, write := range writes {
				guest := start(t, store, user{})
				all.Go(func() {
					if err := write(guest, logIn); err != nil && !errors.Is(err, session.ErrNotFound) {
						t.Error(err)
					}
				})
			}
		}
		all.Wait()
		require.Len(t, ids(t, store, "42"), 2)
	})
}

func TestMaxPerUserAfterALostReply(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	opts, deaf := &session.Options{UserField: "user_id", MaxPerUser: 1}, s.Client(t)
	store := newStore[user](t, s.Client(t), opts)
	guest := start(t, newStore[user](t, deaf, opts), user{})
	start(t, store, tanaka)
	deaf.AddHook(lostReply(func() bool { return true }))
	require.ErrorIs(t, writes["save"](guest, logIn), session.ErrNoReply)
	require.Len(t, ids(t, store, "42"), 2, "EndAll would find both")
	load(t, store, guest.Token())
	require.Equal(t, []string{guest.ID}, ids(t, store, "42"))
}

func TestStoreRemember(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const day = 24 * time.Hour
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", RememberLifetime: 50 * day})
		must := redistest.Must[*session.Session[user]](t)
		used, unused := must(store.Remember(ctx, tanaka, 30*day)), must(store.Remember(ctx, tanaka, 30*day))
		long := must(store.Remember(ctx, tanaka, 100*day))
		require.Equal(t, 50*day, time.Until(long.ExpiresAt), "the lifetime bounds the idle timeout")
		m, err := session.NewManager(store, nil)
		require.NoError(t, err)
		require.Equal(t, 50*24*60*60, m.Cookie(used).MaxAge)

		redistest.Sleep(29 * day)
		load(t, store, used.Token())
		redistest.Sleep(20 * day)
		require.ErrorIs(t, second(store.Load(ctx, unused.Token())), session.ErrNotFound)
		require.ElementsMatch(t, []string{used.ID, long.ID}, ids(t, store, "42"))
		load(t, store, used.Token())
		redistest.Sleep(2 * day)
		require.Empty(t, ids(t, store, "42"))
		require.EqualError(t, second(store.Remember(ctx, tanaka, -1)), "session: remember: idle is -1ns, must be from 1ms to 876000h0m0s")
	})
}

func TestMaxPerUser(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		opts := &session.Options{UserField: "user_id", MaxPerUser: 3}
		store := newStore[user](t, c, opts)
		var made []string
		for i := range 8 {
			made = append(made, start(t, store, tanaka).ID)
			tick(t, s)
			require.Equal(t, made[max(0, i-2):], ids(t, store, "42"), "a login ends the oldest session")
		}
		for range 5 {
			start(t, store, user{})
		}
		require.EqualValues(t, 3+1+5, c.DBSize(ctx).Val(), "without a user there is neither a limit nor an index")

		m := newManager(t, c, opts, nil)
		browser := login(t, m, tanaka)
		others := ids(t, store, "42")[:2]
		for range 3 {
			browser = login(t, m, tanaka, browser)
			require.Equal(t, others, ids(t, store, "42")[:2], "a login replaces the session of the same browser")
		}
	})
}

func TestMaxPerUserWithParallelLogins(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]redispatterns.Client{
		"redis": redistest.Real(t).Client(t), "cluster": redistest.ThreeMasters(t).Client(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := newStore[user](t, c, &session.Options{UserField: "user_id", MaxPerUser: 3, Prefix: redistest.ID() + ":"})
			for round := range 4 {
				var all sync.WaitGroup
				sessions := make([]*session.Session[user], 30)
				for i := range sessions {
					all.Go(func() { sessions[i], _ = store.Start(ctx, user{UserID: int64(round + 1)}) })
				}
				all.Wait()
				require.Len(t, ids(t, store, fmt.Sprint(round+1)), 3)
				living := 0
				for _, sess := range sessions {
					require.NotNil(t, sess)
					if second(store.ByID(ctx, sess.ID)) == nil {
						living++
					}
				}
				require.Equal(t, 3, living)
			}
		})
	}
}

// The index of the user cannot be written. The browser keeps the session that it has, with the cart of
// a guest.
func TestFailedLoginKeepsThePreviousSession(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	guest := login(t, m, user{Username: "guest"})
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	response := serve(m, func(w http.ResponseWriter, r *http.Request) {
		require.ErrorContains(t, second(m.Start(w, r, tanaka)), "WRONGTYPE")
	}, guest)
	require.Empty(t, response.Cookies())
	data, err := current(m, guest)
	require.NoError(t, err)
	require.Equal(t, "guest", data.Username)
}

// Another device of the user cannot be logged out to make room.
func TestLoginWithoutRoomKeepsThePreviousSession(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &session.Options{UserField: "user_id", MaxPerUser: 1}, nil)
	guest, phone := login(t, m, user{Username: "guest"}), login(t, m, tanaka)
	require.NoError(t, c.Del(ctx, "session:"+id(phone)).Err())
	require.NoError(t, c.Set(ctx, "session:"+id(phone), "of another type", 0).Err())
	serve(m, func(w http.ResponseWriter, r *http.Request) {
		require.ErrorContains(t, second(m.Start(w, r, tanaka)), "WRONGTYPE")
	}, guest)
	data, err := current(m, guest)
	require.NoError(t, err)
	require.Equal(t, "guest", data.Username)
}

// Clients hang up when they are in the index. Their sessions do not take the place of a device.
func TestFailedLoginsDoNotCount(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "user_id", MaxPerUser: 2})
	start(t, store, tanaka)
	tick(t, s)
	phone := start(t, store, tanaka)
	cancel := func() {}
	c.AddHook(afterEntry(func() { cancel() }))
	for range 3 {
		tick(t, s)
		var request context.Context
		request, cancel = context.WithCancel(ctx)
		require.ErrorIs(t, second(store.Start(request, tanaka)), context.Canceled)
		cancel()
	}
	tick(t, s)
	laptop := start(t, store, tanaka)
	require.Equal(t, []string{phone.ID, laptop.ID}, ids(t, store, "42"))
}

// A user tries again and again while the server that has the index is slow. No device is logged out for that.
func TestLoginsWithASlowIndex(t *testing.T) {
	t.Parallel()
	for _, limit := range []time.Duration{time.Second, time.Hour} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			var delay time.Duration
			store := newStore[user](t, delayed(s.Client(t), "session:~user:42", &delay), &session.Options{UserField: "user_id", MaxPerUser: 3})
			phone := start(t, store, tanaka)
			redistest.Sleep(time.Second)
			tablet := start(t, store, tanaka)
			delay = 3 * time.Second
			for range 3 {
				redistest.Sleep(time.Second)
				request, cancel := context.WithTimeout(ctx, limit)
				require.Error(t, second(store.Start(request, tanaka)))
				cancel()
			}
			delay = 0
			redistest.Sleep(time.Second)
			laptop := start(t, store, tanaka)
			require.Equal(t, []string{phone.ID, tablet.ID, laptop.ID}, ids(t, store, "42"))
		})
	}
}

// The session of a guest has ended when the deadline passes, so the login must not fail any more.
func TestDeadlineInTheLastStepOfALogin(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		guest := login(t, newManager(t, c, nil, nil), user{Username: "guest"})
		delay := 600 * time.Millisecond
		m := newManager(t, delayed(c, "session:"+id(guest), &delay), nil, nil)
		r := httptest.NewRequest(http.MethodGet, "https://example.com/", nil)
		request, cancel := context.WithTimeout(r.Context(), time.Second) // reading it takes the first 600 ms
		defer cancel()
		response := serveRequest(m, func(w http.ResponseWriter, r *http.Request) {
			require.NoError(t, second(m.Start(w, r, tanaka)))
		}, r.WithContext(request), guest)
		require.NoError(t, second(current(m, response.Cookies()...)))
	})
}

// The clock of Redis was set back by an hour, or a replica whose clock is behind has taken over.
func TestLoginAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", MaxPerUser: 2, IdleTimeout: 12 * time.Hour})
	now := time.Now()
	var made []*session.Session[user]
	for _, since := range []time.Duration{-5 * time.Hour, -10 * time.Minute, -time.Hour} {
		s.Mini.SetTime(now.Add(since))
		made = append(made, start(t, store, tanaka))
	}
	require.Equal(t, []string{made[2].ID, made[1].ID}, ids(t, store, "42"), "the oldest has ended")
}

// Nobody gets the new cookie, so the browser needs the session that it has.
func TestClientHangsUpDuringALogin(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t, redistest.ObeyContext)
	m := newManager(t, c, &indexed, nil)
	guest := login(t, m, user{Username: "guest"})
	r := httptest.NewRequest(http.MethodGet, "https://example.com/", nil)
	request, cancel := context.WithCancel(r.Context())
	c.AddHook(afterEntry(cancel))
	serveRequest(m, func(w http.ResponseWriter, r *http.Request) {
		require.ErrorIs(t, second(m.Start(w, r, tanaka)), context.Canceled)
	}, r.WithContext(request), guest)
	require.NoError(t, second(current(m, guest)))
	require.Empty(t, members(c, "42"))
}

// Redis hangs when the session has just been created.
func TestLoginEndsInTime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		hangs := false
		store := newStore[user](t, &slow{s.Client(t), func(cmd redis.Cmder) time.Duration {
			if hangs = hangs || slices.Contains(cmd.Args(), any("session:~user:42")); hangs {
				return time.Minute
			}
			return 0
		}}, &indexed)
		began := time.Now()
		require.Error(t, second(store.Start(ctx, tanaka)))
		require.LessOrEqual(t, time.Since(began), patience+time.Second)
		redistest.Sleep(time.Minute)
	})
}

// One login may end another that has just begun.
func TestParallelLoginsAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", MaxPerUser: 2, IdleTimeout: 12 * time.Hour})
	now := time.Now()
	for range 30 {
		s.Mini.SetTime(now)
		start(t, store, tanaka)
		start(t, store, tanaka)
		s.Mini.SetTime(now.Add(-time.Hour))
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() { _, _ = store.Start(ctx, tanaka) })
		}
		all.Wait()
		require.NotEmpty(t, ids(t, store, "42"))
		require.NoError(t, store.EndAll(ctx, "42"))
	}
}
