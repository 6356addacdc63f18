package session_test

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// The default timeouts, to the millisecond. Administration does not extend the idle timeout.
func TestIdleTimeoutAndLifetime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		unused := start(t, store, tanaka)
		redistest.Sleep(30*time.Minute - time.Millisecond)
		byID, err := store.ByID(ctx, unused.ID)
		require.NoError(t, err)
		byID.Data.UserID++
		require.NoError(t, byID.Save(ctx))
		requireTTL(t, c, unused.ID, time.Millisecond)
		redistest.Sleep(time.Millisecond)
		requireGone(t, c, unused.ID)

		used := start(t, store, tanaka)
		began := time.Now()
		for time.Since(began) < 12*time.Hour {
			sess := load(t, store, used.Token())
			most := min(30*time.Minute, 12*time.Hour-time.Since(began))
			requireTTL(t, c, used.ID, most)
			require.True(t, began.Truncate(time.Microsecond).Equal(sess.CreatedAt))
			require.LessOrEqual(t, time.Until(sess.ExpiresAt), most)
			require.GreaterOrEqual(t, time.Until(sess.ExpiresAt), most-3*time.Minute)
			require.Less(t, time.Since(sess.LastSeen), 3*time.Minute)
			redistest.Sleep(time.Minute)
		}
		requireGone(t, c, used.ID)
	})
}

// A session keeps the timeouts that it was created with, whichever store loads it.
func TestStoresWithDifferentTimeouts(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		short := newStore[user](t, c, &session.Options{IdleTimeout: 10 * time.Minute, Lifetime: time.Hour})
		long := newStore[user](t, c, &session.Options{IdleTimeout: 30 * 24 * time.Hour, Lifetime: 90 * 24 * time.Hour})
		brief, lasting := start(t, short, tanaka), start(t, long, tanaka)
		for range 11 {
			redistest.Sleep(5 * time.Minute)
			for _, store := range []*session.Store[user]{short, long} {
				load(t, store, brief.Token())
				load(t, store, lasting.Token())
			}
			requireTTL(t, c, brief.ID, 10*time.Minute)
			require.Greater(t, c.TTL(ctx, "session:"+lasting.ID).Val(), 29*24*time.Hour)
		}
		redistest.Sleep(5 * time.Minute)
		requireGone(t, c, brief.ID)
		for range 2 {
			redistest.Sleep(20 * 24 * time.Hour)
			load(t, short, lasting.Token())
		}
	})
}

// A process with a wrong clock renews sessions as often, and keeps them as long. The store uses no clock of the
// process, so only the clock of Redis is moved.
func TestRenewalsWithAWrongClock(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	n := redistest.Count(c)
	store := newStore[user](t, c, nil)
	for _, off := range []time.Duration{0, time.Hour, -2 * time.Hour} {
		s.Advance(t, off)
		sess := start(t, store, tanaka)
		created := s.Now(t)
		n.Reset()
		for range 90 * 4 { // 90 minutes
			s.Advance(t, 15*time.Second)
			loaded := load(t, store, sess.Token())
			require.Less(t, time.Since(loaded.LastSeen), 4*time.Minute, "by the clock of the process")
			require.LessOrEqual(t, time.Until(loaded.ExpiresAt), 30*time.Minute)
			require.True(t, created.Truncate(time.Microsecond).Equal(loaded.CreatedAt), "by the clock of Redis")
		}
		require.Equal(t, 90*4+90/3, n.Trips(), "with a clock that is wrong by %v", off)
		s.Advance(t, 30*time.Minute-2*time.Millisecond)
		requireTTL(t, c, sess.ID, 2*time.Millisecond)
		s.Advance(t, 2*time.Millisecond)
		requireGone(t, c, sess.ID)
	}
}

// Many users come back at the same time, for example after a notification. All remain logged in.
func TestManyRenewalsAtOnce(t *testing.T) {
	redistest.Slow(t)
	// Not parallel: its goroutines would starve tests whose timeouts are real.
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, &indexed)
		sessions := make([]*session.Session[user], 900)
		for i := range sessions {
			sessions[i] = start(t, store, user{UserID: int64(i + 1)})
		}
		c.AddHook(lostReply(func() bool { // a command takes a millisecond
			<-time.After(time.Millisecond)
			return false
		}))
		for range 3 {
			redistest.Sleep(20 * time.Minute)
			var lost atomic.Int32
			var all sync.WaitGroup
			for _, sess := range sessions {
				all.Go(func() {
					if _, err := store.Load(ctx, sess.Token()); err != nil {
						lost.Add(1)
					}
				})
			}
			all.Wait()
			require.Zero(t, lost.Load())
		}
	})
}

func TestReadsWriteNothingUntilARenewalIsDue(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		n := redistest.Count(c)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		n.Reset()
		load(t, store, sess.Token())
		require.Equal(t, []string{"pttl", "hgetall"}, n.Commands())

		require.NoError(t, c.PExpire(ctx, "session:"+sess.ID, 26*time.Minute).Err())
		loaded := load(t, store, sess.Token())
		require.Greater(t, c.PTTL(ctx, "session:"+sess.ID).Val(), 28*time.Minute)
		require.Greater(t, time.Until(loaded.ExpiresAt), 28*time.Minute)
	})
}

// Another program has removed the TTL. The next use restores it, or ends the session if its lifetime is over.
func TestMissingTTL(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		require.NoError(t, c.Persist(ctx, "session:"+sess.ID).Err())
		load(t, store, sess.Token())
		requireTTL(t, c, sess.ID, 30*time.Minute)

		require.NoError(t, c.Persist(ctx, "session:"+sess.ID).Err())
		require.NoError(t, c.HSet(ctx, "session:"+sess.ID, "_c", "1000000 1800000 43200000 1000").Err())
		require.ErrorIs(t, second(store.Load(ctx, sess.Token())), session.ErrNotFound)
		requireGone(t, c, sess.ID)
	})
}

// The lifetime can end while Redis still creates the session.
func TestShortestLifetime(t *testing.T) {
	t.Parallel()
	c, prefix := redistest.Real(t).Client(t), redistest.ID()+":"
	store := newStore[user](t, c, &session.Options{Prefix: prefix, Lifetime: time.Millisecond})
	for range 1000 {
		start(t, store, tanaka)
	}
	redistest.Eventually(t, func() bool {
		keys := c.Keys(ctx, prefix+"*").Val()
		for _, key := range keys {
			require.NotEqual(t, time.Duration(-1), c.PTTL(ctx, key).Val(), "%s never ends: %v", key, c.HGetAll(ctx, key).Val())
		}
		return len(keys) == 0
	}, "gone")
}

func TestWritesCountAsUse(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "user_id", Lifetime: 2 * time.Hour})
	n := redistest.Count(c)
	for name, write := range writes {
		sess := start(t, store, tanaka)
		for range 5 {
			s.Advance(t, 20*time.Minute)
			require.NoError(t, write(sess, rename), name)
			require.Equal(t, []string{sess.ID}, ids(t, store, "42"), name)
			n.Reset()
			require.NoError(t, write(sess, rename), name)
			require.NotContains(t, n.Commands(), "eval", "%s: no renewal is due", name)
		}
		require.WithinDuration(t, time.Now().Add(20*time.Minute), sess.ExpiresAt, time.Minute, name)
		s.Advance(t, 20*time.Minute)
		require.ErrorIs(t, write(sess, rename), session.ErrNotFound, "%s: the lifetime holds", name)
	}
}

func TestWritesWithoutChangesCountAsUse(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		store := newStore[user](t, s.Client(t), nil)
		for name, write := range writes {
			sess := start(t, store, tanaka)
			for range 3 {
				redistest.Sleep(20 * time.Minute)
				require.NoError(t, write(sess, func(*user) {}), name)
			}
			load(t, store, sess.Token())
		}
	})
}

func TestWhatDoesNotRenew(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store, m := newStore[user](t, c, &indexed), newManager(t, c, &indexed, nil)
		sess := start(t, store, tanaka)
		makeDue(t, c, sess.ID)
		peeked, err := store.Peek(ctx, sess.Token())
		require.NoError(t, err)
		require.Equal(t, tanaka, peeked.Data)
		require.NoError(t, peeked.Reload(ctx))
		require.NoError(t, store.UpdateAll(ctx, "42", func(u *user) error { rename(u); return nil }))
		byID, err := store.ByID(ctx, sess.ID)
		require.NoError(t, err)
		require.NoError(t, writes["update"](byID, rename))
		polled := m.Passive(m.RequireUser(okay))
		require.Equal(t, http.StatusOK, statusOf(polled, m.Cookie(sess)))
		require.Equal(t, http.StatusOK, statusOf(m.Middleware(polled), m.Cookie(sess)))
		requireTTL(t, c, sess.ID, 10*time.Minute)
	})
}
