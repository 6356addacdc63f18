package session_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// evictIndex does what volatile-lru does first.
func evictIndex(t *testing.T, c redis.Cmdable) {
	t.Helper()
	require.NoError(t, c.Del(ctx, "session:~user:42").Err())
}

// makeDue shortens the TTL of a session as if it had been idle.
func makeDue(t *testing.T, c redis.Cmdable, id string) {
	t.Helper()
	require.NoError(t, c.PExpire(ctx, "session:"+id, 10*time.Minute).Err())
}

func survivesRenewal[T any](t *testing.T, c redis.Cmdable, store *session.Store[T], token string) bool {
	t.Helper()
	makeDue(t, c, token[:20])
	_, err := store.Load(ctx, token)
	if err != nil {
		require.ErrorIs(t, err, session.ErrNotFound)
		requireGone(t, c, token[:20])
	}
	return err == nil
}

// writes are the ways to apply a change to a session.
var writes = map[string]func(*session.Session[user], func(*user)) error{
	"save": func(sess *session.Session[user], change func(*user)) error { change(&sess.Data); return sess.Save(ctx) },
	"rotate": func(sess *session.Session[user], change func(*user)) error {
		change(&sess.Data)
		return sess.Rotate(ctx)
	},
	"update": func(sess *session.Session[user], change func(*user)) error {
		return sess.Update(ctx, func(u *user) error { change(u); return nil })
	},
}

func logIn(u *user) { u.UserID = 42 }

func rename(u *user) { u.Username += "x" }

func TestEndAllAfterAnEviction(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store, plain := newStore[user](t, c, &indexed), newStore[user](t, c, nil)
		for name, write := range writes {
			reader, writer, switcher := start(t, store, tanaka), start(t, store, tanaka), start(t, store, tanaka)
			kept, elsewhere, unindexed := start(t, store, tanaka), start(t, store, tanaka), start(t, plain, tanaka)
			early, late := start(t, store, user{}), start(t, store, user{})
			require.NoError(t, write(early, logIn))
			evictIndex(t, c)
			require.NoError(t, store.EndAll(ctx, "42", kept.ID))
			require.NoError(t, store.EndAll(ctx, "42", kept.ID, reader.ID), "an exception does not revive a session")
			require.NoError(t, write(late, logIn))
			next := start(t, store, tanaka)

			for sess, want := range map[*session.Session[user]]bool{
				reader: false, early: false, unindexed: false, kept: true, late: true, next: true,
			} {
				require.Equal(t, want, survivesRenewal(t, c, store, sess.Token()), name)
			}
			require.False(t, survivesRenewal(t, c, plain, elsewhere.Token()), "a Store without UserField checks too")
			makeDue(t, c, writer.ID)
			require.ErrorIs(t, write(writer, rename), session.ErrNotFound, name)
			require.ErrorIs(t, write(switcher, func(u *user) { u.UserID = 43 }), session.ErrNotFound, name)
			require.ElementsMatch(t, []string{kept.ID, late.ID, next.ID}, members(c, "42"), name)

			evictIndex(t, c)
			require.NoError(t, store.EndAll(ctx, "42"))
			require.False(t, survivesRenewal(t, c, store, kept.Token()), "an exception holds for one call")
		}
	})
}

func TestEndAllReachesReadsThatDoNotRenew(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store, m, n := newStore[user](t, c, &indexed), newManager(t, c, &indexed, nil), redistest.Count(c)
		missed, kept, unstamped := start(t, store, tanaka), start(t, store, tanaka), start(t, newStore[user](t, c, nil), tanaka)
		evictIndex(t, c)
		require.NoError(t, store.EndAll(ctx, "42", kept.ID))
		next := start(t, store, tanaka)
		for sess, want := range map[*session.Session[user]]error{
			missed: session.ErrNotFound, unstamped: session.ErrNotFound, kept: nil, next: nil,
		} {
			makeDue(t, c, sess.ID)
			n.Reset()
			require.ErrorIs(t, second(store.Peek(ctx, sess.Token())), want)
			if sess != unstamped {
				require.ErrorIs(t, sess.Reload(ctx), want)
				require.Equal(t, 2+2, n.Trips())
			}
			require.Equal(t, want == nil, statusOf(m.Passive(m.RequireUser(okay)), m.Cookie(sess)) == http.StatusOK)
			require.Subset(t, []string{"pttl", "hgetall", "hmget", "zrange"}, n.Commands())
		}
		require.NoError(t, c.Set(ctx, "session:~revoked:{session:~user:42}", "theirs", time.Minute).Err())
		require.NoError(t, kept.Reload(ctx), "a failed check logs nobody out")
	})
}

func TestAnotherUserDoesNotReviveAnUnstampedSession(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &indexed)
	for name, write := range writes {
		sess := start(t, store, tanaka)
		require.NoError(t, c.HDel(ctx, "session:"+sess.ID, "_o").Err()) // as the previous release writes it
		require.NoError(t, sess.Reload(ctx))
		evictIndex(t, c)
		require.NoError(t, store.EndAll(ctx, "42"))
		require.ErrorIs(t, write(sess, func(u *user) { u.UserID = 43 }), session.ErrNotFound, name)
		requireGone(t, c, sess.ID)
	}
}

func TestEndOthersReachesARememberedSession(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	m := newManager(t, c, &indexed, nil)
	stolen := serve(m, func(w http.ResponseWriter, r *http.Request) {
		require.NoError(t, second(m.Remember(w, r, tanaka, 400*24*time.Hour)))
	}).Cookies()[0]
	mine := login(t, m, tanaka)
	evictIndex(t, c)
	serve(m, func(_ http.ResponseWriter, r *http.Request) { require.NoError(t, m.EndOthers(r.Context())) }, mine)
	s.Advance(t, 399*24*time.Hour)
	require.True(t, exists(t, c, id(stolen)))
	require.ErrorIs(t, second(current(m, stolen)), session.ErrNotFound)
	s.Advance(t, 2*24*time.Hour)
	require.Zero(t, c.DBSize(ctx).Val())
}

// The session is created on a server whose clock differs from that of the index.
func TestEndAllWithClocksThatDiffer(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{-time.Minute, time.Minute} {
		s, now := redistest.Mini(t), time.Now()
		c, skewed := s.Client(t), s.Client(t)
		store := newStore[user](t, c, &indexed)
		skewed.AddHook(onScript(func(redis.Cmder) { s.Mini.SetTime(now.Add(skew)) }))
		skewed.AddHook(lostReply(func() bool { s.Mini.SetTime(now); return false }))
		before := start(t, newStore[user](t, skewed, &indexed), tanaka)
		evictIndex(t, c)
		require.NoError(t, store.EndAll(ctx, "42"))
		after := start(t, newStore[user](t, skewed, &indexed), tanaka)
		require.False(t, survivesRenewal(t, c, store, before.Token()), skew)
		require.True(t, survivesRenewal(t, c, store, after.Token()), skew)
	}
}

// The previous release logs a guest in after EndAll. It writes no stamp.
func TestUnstampedLoginAfterEndAll(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &indexed)
	sess := start(t, store, user{})
	require.NoError(t, store.EndAll(ctx, "42"))
	require.NoError(t, c.HSet(ctx, "session:"+sess.ID, "user_id", 42).Err())
	require.NoError(t, c.ZAdd(ctx, "session:~user:42", redis.Z{Score: 1e14, Member: sess.ID}).Err())
	require.True(t, survivesRenewal(t, c, store, sess.Token()))
	evictIndex(t, c)
	require.True(t, survivesRenewal(t, c, store, sess.Token()), "the first renewal has stamped it")
}

func TestRevocationOnACluster(t *testing.T) {
	t.Parallel()
	c := redistest.ThreeMasters(t).Client(t)
	for _, prefix := range []string{redistest.ID() + ":", redistest.ID() + "{", redistest.ID() + "{a}"} {
		store := newStore[user](t, c, &session.Options{Prefix: prefix, UserField: "username"})
		for _, name := range []string{"tanaka", "}", "{a}", "{}"} {
			sess := start(t, store, user{Username: name})
			require.NoError(t, c.Del(ctx, prefix+"~user:"+name).Err())
			require.NoError(t, store.EndAll(ctx, name))
			require.NoError(t, c.Expire(ctx, prefix+sess.ID, 10*time.Minute).Err())
			require.ErrorIs(t, second(store.Load(ctx, sess.Token())), session.ErrNotFound)
		}
	}
}

// A session that cannot be ended does not keep the others alive.
func TestEndAllWithAKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &indexed)
		a, theirs, b := start(t, store, tanaka), start(t, store, tanaka), start(t, store, tanaka)
		require.NoError(t, c.Set(ctx, "session:"+theirs.ID, "theirs", 0).Err())
		require.ErrorContains(t, store.EndAll(ctx, "42"), "WRONGTYPE")
		require.Equal(t, "theirs", c.Get(ctx, "session:"+theirs.ID).Val())
		requireGone(t, c, a.ID)
		requireGone(t, c, b.ID)
	})
}

func TestEndAllCanBeRepeatedAfterAnError(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, &indexed, nil)
	other, browser := login(t, m, tanaka), login(t, m, tanaka)
	endAll := func() (err error) {
		response := serve(m, func(w http.ResponseWriter, r *http.Request) { err = m.EndAll(w, r) }, browser)
		require.Equal(t, err != nil, len(response.Cookies()) == 0, "the cookie is cleared if it has succeeded")
		return err
	}
	require.NoError(t, c.Rename(ctx, "session:"+id(other), "away").Err())
	require.NoError(t, c.Set(ctx, "session:"+id(other), "of another type", 0).Err())
	require.Error(t, endAll())
	require.NoError(t, c.Rename(ctx, "away", "session:"+id(other)).Err())
	require.NoError(t, endAll())
	requireGone(t, c, id(other))
	requireGone(t, c, id(browser))
}
