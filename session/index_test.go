package session_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func ids[T any](t testing.TB, store *session.Store[T], who string) []string {
	t.Helper()
	list, err := store.List(ctx, who)
	require.NoError(t, err)
	got := []string{}
	for _, sess := range list {
		require.Empty(t, sess.Token())
		got = append(got, sess.ID)
	}
	return got
}

// tick moves a clock that stands still, so that two sessions are not created at the same time.
func tick(t testing.TB, s *redistest.Server) {
	if !s.IsReal() {
		s.Advance(t, time.Microsecond)
	}
}

func members(c redis.Cmdable, who string) []string {
	return c.ZRange(ctx, "session:~user:"+who, 0, -1).Val()
}

func TestListAndEndAll(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &indexed)
		a := start(t, store, tanaka)
		tick(t, s)
		b, other := start(t, store, tanaka), start(t, store, user{UserID: 43})
		require.Equal(t, []string{a.ID, b.ID}, ids(t, store, "42"), "oldest first")
		require.Empty(t, ids(t, store, "44"))
		list, err := store.List(ctx, "42")
		require.NoError(t, err)
		require.Equal(t, tanaka, list[0].Data)
		require.True(t, a.CreatedAt.Equal(list[0].CreatedAt))

		require.NoError(t, a.End(ctx))
		require.Equal(t, []string{b.ID}, members(c, "42"))
		third := start(t, store, tanaka)
		require.NoError(t, store.EndAll(ctx, "42", third.ID))
		requireGone(t, c, b.ID)
		require.Equal(t, []string{third.ID}, members(c, "42"))
		require.NoError(t, store.EndAll(ctx, "42"))
		require.NoError(t, store.EndAll(ctx, "42"), "without sessions it does nothing")
		require.Equal(t, []string{other.ID}, ids(t, store, "43"), "other users remain logged in")
		require.Zero(t, c.Exists(ctx, "session:~user:42").Val())
	})
}

// A session that the index of its user lacks is entered at its next use.
func TestMissingEntry(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &indexed)
		old := start(t, newStore[user](t, c, nil), tanaka) // from before UserField was configured
		require.Empty(t, ids(t, store, "42"))
		load(t, store, old.Token())
		require.Equal(t, []string{old.ID}, ids(t, store, "42"))
		n := redistest.Count(c)
		load(t, store, old.Token())
		require.Equal(t, 1, n.Trips(), "it is entered once")

		require.NoError(t, c.HSet(ctx, "session:"+old.ID, "user_id", "43").Err()) // by another program
		load(t, store, old.Token())
		require.Equal(t, []string{old.ID}, ids(t, store, "43"))
		require.Empty(t, ids(t, store, "42"))
	})
}

// An index that was lost, for example by an eviction, is restored by the renewals.
func TestLostIndex(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	short := newStore[user](t, c, &indexed)
	long := newStore[user](t, c, &session.Options{UserField: "user_id", IdleTimeout: 90 * 24 * time.Hour, Lifetime: 400 * 24 * time.Hour})
	a, b := start(t, short, tanaka), start(t, long, tanaka)
	require.NoError(t, c.Del(ctx, "session:~user:42").Err())
	s.Advance(t, 3*time.Minute)
	load(t, short, a.Token())
	load(t, short, b.Token())
	require.Equal(t, []string{a.ID}, ids(t, short, "42"))
	s.Advance(t, time.Hour)
	load(t, short, b.Token())
	require.Equal(t, []string{b.ID}, ids(t, short, "42"), "after an hour at the latest")
}

// A service without UserField uses a session for hours. The session remains in the index.
func TestIndexWhileAnotherStoreIsUsed(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store, plain := newStore[user](t, c, &indexed), newStore[user](t, c, nil)
	sess := start(t, store, tanaka)
	for range 10 {
		s.Advance(t, 20*time.Minute)
		load(t, plain, sess.Token())
	}
	require.Equal(t, []string{sess.ID}, ids(t, store, "42"))
}

func TestInvalidUser(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	n := redistest.Count(c)
	store := newStore[user](t, c, &indexed)
	for who, want := range map[string]string{
		"": "sessions without a user", "0": "sessions without a user", "tanaka": `field "user_id" is not a valid int64`,
		"042": `field "user_id" is stored as "42"`,
	} {
		for name, err := range map[string]error{
			"list": second(store.List(ctx, who)), "end all": store.EndAll(ctx, who), "update all": store.UpdateAll(ctx, who, increment),
		} {
			require.ErrorContains(t, err, want, "%s of %q", name, who)
			require.NotErrorIs(t, err, session.ErrNotFound)
		}
	}
	require.ErrorContains(t, store.EndAll(ctx, "42", "43"), "an exception is not the ID of a session")
	plain := newStore[user](t, c, nil)
	require.EqualError(t, second(plain.List(ctx, "42")), `session: list "42": Options.UserField is not set`)
	require.Equal(t, 2, n.Trips(), "EndAll looks for sessions from before a change of type")
	require.Zero(t, c.DBSize(ctx).Val())
}

// A session that changes its user is found under the new one, whichever method changes it.
func TestChangeOfUser(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		store := newStore[user](t, s.Client(t), &indexed)
		sess := start(t, store, user{})
		for i, change := range []func(to int64) error{
			func(to int64) error { sess.Data.UserID = to; return sess.Save(ctx) },
			func(to int64) error { sess.Data.UserID = to; return sess.Rotate(ctx) },
			func(to int64) error { return sess.Update(ctx, func(u *user) error { u.UserID = to; return nil }) },
		} {
			to := int64(50 + i)
			require.NoError(t, change(to))
			require.Equal(t, []string{sess.ID}, ids(t, store, fmt.Sprint(to)))
			require.Empty(t, ids(t, store, fmt.Sprint(to-1)))
			require.NoError(t, store.EndAll(ctx, fmt.Sprint(to-1)))
			load(t, store, sess.Token())
		}
	})
}

func TestUpdateAll(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &indexed)
		var made []*session.Session[user]
		for range 5 {
			made = append(made, start(t, store, tanaka))
		}
		require.NoError(t, c.Del(ctx, "session:"+made[0].ID).Err())                     // it has ended
		require.NoError(t, c.HSet(ctx, "session:"+made[1].ID, "user_id", "x").Err())    // it no longer fits
		require.NoError(t, c.HSet(ctx, "session:"+made[2].ID, "user_id", "43").Err())   // it belongs to another user
		require.NoError(t, c.HSet(ctx, "session:"+made[3].ID, "username", "new").Err()) // it was changed
		require.NoError(t, store.UpdateAll(ctx, "42", func(u *user) error { u.Role = "member"; return nil }))
		require.Equal(t, user{42, "new", "member"}, load(t, store, made[3].Token()).Data)
		require.Equal(t, user{42, "tanaka", "member"}, load(t, store, made[4].Token()).Data)
		require.Equal(t, role("admin"), load(t, store, made[2].Token()).Data.Role)
		requireGone(t, c, made[0].ID)

		mine, calls := errors.New("mine"), 0
		require.ErrorIs(t, store.UpdateAll(ctx, "42", func(u *user) error { calls++; return mine }), mine)
		require.Equal(t, 1, calls, "an error of fn stops it")

		require.NoError(t, c.Set(ctx, "session:"+made[3].ID, "theirs", 0).Err())
		err := store.UpdateAll(ctx, "42", func(u *user) error { u.Role = "guest"; return nil })
		require.ErrorContains(t, err, "WRONGTYPE")
		require.Equal(t, role("guest"), load(t, store, made[4].Token()).Data.Role, "an error of Redis does not")
	})
}

// A session that has no room for the new data does not keep the others from changing.
func TestUpdateAllWithAFullSession(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	store := newStore[user](t, s.Client(t), &session.Options{UserField: "username", MaxBytes: 40})
	full := start(t, store, user{1234567890, "tanaka", "admin"})
	s.Advance(t, time.Second)
	other := start(t, store, user{1, "tanaka", "admin"})
	require.Equal(t, []string{full.ID, other.ID}, members(s.Client(t), "tanaka"))
	err := store.UpdateAll(ctx, "tanaka", func(u *user) error { u.Role = "member"; return nil })
	require.ErrorIs(t, err, session.ErrTooLarge)
	require.Equal(t, role("member"), load(t, store, other.Token()).Data.Role)
}

// The list leaves out sessions whose data no longer fits the struct. EndAll ends them.
func TestIndexWithDataThatNoLongerFits(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "username"})
	broken, good := start(t, store, tanaka), start(t, store, tanaka)
	require.NoError(t, c.HSet(ctx, "session:"+broken.ID, "user_id", "x").Err())
	require.Equal(t, []string{good.ID}, ids(t, store, "tanaka"))
	require.NoError(t, store.EndAll(ctx, "tanaka"))
	requireGone(t, c, broken.ID)
	requireGone(t, c, good.ID)
}

// Other releases share the index and remove entries by their score, so it must be Redis's time in milliseconds.
func TestScoreOfAnIndexEntry(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, prefix := s.Client(t), redistest.ID()+":"
		store := newStore[user](t, c, &session.Options{Prefix: prefix, UserField: "user_id", IdleTimeout: time.Hour})
		const kept = 2*time.Hour + time.Minute
		before := c.Time(ctx).Val().Truncate(time.Millisecond)
		sess := start(t, store, tanaka)
		after := c.Time(ctx).Val()
		score, err := c.ZScore(ctx, prefix+"~user:42", sess.ID).Result()
		require.NoError(t, err)
		require.WithinRange(t, time.UnixMilli(int64(score)), before.Add(kept), after.Add(kept))
	})
}

// An entry expires after its session, and so does the index. The entry of a session that is used remains.
func TestIndexExpires(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store := newStore[user](t, c, &session.Options{UserField: "user_id", Lifetime: 400 * 24 * time.Hour})
	used := start(t, store, tanaka)
	for range 50 {
		s.Advance(t, 29*time.Minute)
		load(t, store, used.Token())
	}
	start(t, store, tanaka)
	require.Len(t, members(c, "42"), 2)
	s.Advance(t, 29*time.Minute)
	load(t, store, used.Token())
	s.Advance(t, 29*time.Minute)
	load(t, store, used.Token())
	s.Advance(t, 4*time.Minute)
	load(t, store, used.Token())
	require.Equal(t, []string{used.ID}, members(c, "42"))
	s.Advance(t, 62*time.Minute)
	require.Zero(t, c.DBSize(ctx).Val())
}

// Without an entry a session is not renewed, or it would outlive the entry that it has.
func TestIndexOfAnotherType(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	store := newStore[user](t, c, &indexed)
	sess := start(t, store, tanaka)
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	for name, err := range map[string]error{
		"start": second(store.Start(ctx, tanaka)), "list": second(store.List(ctx, "42")), "end all": store.EndAll(ctx, "42"),
	} {
		require.ErrorContains(t, err, "WRONGTYPE", name)
	}
	s.Advance(t, 20*time.Minute)
	load(t, store, sess.Token())
	requireTTL(t, c, sess.ID, 10*time.Minute)
	require.Equal(t, "theirs", c.Get(ctx, "session:~user:42").Val())
	require.NoError(t, c.Del(ctx, "session:~user:42").Err())
	load(t, store, sess.Token())
	require.Greater(t, c.PTTL(ctx, "session:"+sess.ID).Val(), 29*time.Minute)
	require.Equal(t, []string{sess.ID}, members(c, "42"))
}

func TestManySessionsOfOneUser(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		store := newStore[user](t, s.Client(t), &session.Options{UserField: "user_id", Timeout: time.Minute})
		var want []string
		for range 500 {
			want = append(want, start(t, store, tanaka).ID)
			tick(t, s)
		}
		require.Equal(t, want, ids(t, store, "42"))
		require.NoError(t, store.EndAll(ctx, "42", want[7]))
		require.Equal(t, []string{want[7]}, ids(t, store, "42"))
	})
}

func TestBytesPerIndexEntry(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c := s.Client(t)
	store := newStore[user](t, c, &indexed)
	for range 100 {
		start(t, store, tanaka)
	}
	each := c.MemoryUsage(ctx, "session:~user:42").Val() / 100
	t.Logf("%d bytes per entry", each)
	require.LessOrEqual(t, each, int64(50))
}

func TestRequestEndsDuringAChangeOfUser(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]time.Duration{"client hangs up": time.Hour, "deadline": 2 * time.Second} {
		c := redistest.Mini(t).Client(t, redistest.ObeyContext)
		store := newStore[user](t, c, &indexed)
		cacheScripts(t, store)
		sess := start(t, store, user{})
		request, cancel := context.WithTimeout(ctx, limit)
		c.AddHook(lostReply(func() bool { // after the change
			if limit == time.Hour {
				cancel()
			}
			<-request.Done()
			return false
		}))
		sess.Data.UserID = 42
		require.NoError(t, sess.Save(request), name)
		require.NoError(t, store.EndAll(ctx, "42"), name)
		requireGone(t, c, sess.ID)
		cancel()
	}
}

// slow is a client that gets some replies late. Redis has executed the commands by then.
type slow struct {
	redispatterns.Client
	delay func(redis.Cmder) time.Duration
}

func (s *slow) Process(ctx context.Context, cmd redis.Cmder) error {
	err := s.Client.Process(ctx, cmd)
	if redis.HasErrorPrefix(err, "NOSCRIPT") { // nothing was executed
		return err
	}
	return s.wait(ctx, err, cmd)
}

func (s *slow) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	cmds, err := s.Client.Pipelined(ctx, fn)
	return cmds, s.wait(ctx, err, cmds...)
}

func (s *slow) wait(ctx context.Context, err error, cmds ...redis.Cmder) error {
	select {
	case <-time.After(s.delay(cmds[0])):
	case <-ctx.Done():
		err = os.ErrDeadlineExceeded // as go-redis returns it
		for _, cmd := range cmds {
			cmd.SetErr(err)
		}
	}
	return err
}

// delayed returns a client whose replies about one key take so long.
func delayed(c redispatterns.Client, key string, delay *time.Duration) *slow {
	return &slow{c, func(cmd redis.Cmder) time.Duration {
		if slices.Contains(cmd.Args(), any(key)) {
			return *delay
		}
		return 0
	}}
}
