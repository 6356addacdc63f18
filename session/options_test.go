package session_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// century is the longest that an option may last.
const century = 100 * 365 * 24 * time.Hour

func TestNewWithInvalidOptions(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for want, opts := range map[string]session.Options{
		"Options.IdleTimeout is -1ns, must be from 1ms to 876000h0m0s":                   {IdleTimeout: -1},
		"Options.IdleTimeout is 2562047h47m16.854775807s, must be from 1ms":              {IdleTimeout: math.MaxInt64},
		"Options.Lifetime is 1ns, must be from 1ms to 876000h0m0s":                       {Lifetime: 1},
		"Options.Timeout is 1µs, must be from 1ms":                                       {Timeout: time.Microsecond},
		"Options.Grace is -1ns, must be from 1ms":                                        {Grace: -1},
		"Options.Grace is 876000h0m0.000000001s, must be from 1ms":                       {Grace: century + 1},
		"Options.MaxPerUser is -1, must not be negative":                                 {MaxPerUser: -1, UserField: "user_id"},
		"Options.RememberLifetime is -1ns, must be from 1ms to 400 days":                 {RememberLifetime: -1},
		"Options.RememberLifetime is 9601h0m0s, must be from 1ms to 400 days":            {RememberLifetime: 9601 * time.Hour},
		"Options.MaxPerUser needs Options.UserField":                                     {MaxPerUser: 1},
		`Options.UserField is "UserID", must be the tag of a field of session_test.user`: {UserField: "UserID"},
	} {
		require.ErrorContains(t, second(session.New[user](c, &opts)), "session: new: "+want)
	}
	require.ErrorContains(t, second(session.New[int](c, nil)), "session: new: int is not a struct")
	for _, c := range []redispatterns.Client{nil, (*redis.Client)(nil), (*redis.AutoPipeliner)(nil)} {
		require.EqualError(t, second(session.New[user](c, nil)), "session: new: the client is nil")
	}
	replicas := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:1"}, RouteRandomly: true})
	defer func() { require.NoError(t, replicas.Close()) }()
	require.ErrorContains(t, second(session.New[user](replicas, nil)), "session: new: the client reads from replicas")
}

func TestPrefix(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		prefix := "shop:{" + redistest.ID() + "}\x00 \n:"
		opts := &session.Options{Prefix: prefix}
		store := newStore[user](t, c, opts)
		opts.Prefix = "changed later"
		sess := start(t, store, tanaka)
		require.EqualValues(t, 1, c.Exists(ctx, prefix+sess.ID).Val())
		load(t, store, sess.Token())
		require.ErrorIs(t, second(newStore[user](t, c, nil).Load(ctx, sess.Token())), session.ErrNotFound)
	})
}

// Redis and this process can express the longest times.
func TestLongestTimes(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &session.Options{IdleTimeout: century, Lifetime: century, Grace: century, UserField: "user_id"})
		sess := start(t, store, tanaka)
		old := sess.Token()
		require.NoError(t, sess.Rotate(ctx))
		load(t, store, old)
		load(t, store, sess.Token())
		require.Greater(t, c.PTTL(ctx, "session:"+sess.ID).Val(), century-time.Hour)
		require.Equal(t, []string{sess.ID}, ids(t, store, "42"))
	})
}

func TestInvalidArguments(t *testing.T) {
	t.Parallel()
	for _, odd := range []*session.Session[user]{nil, {}, {ID: redistest.ID()[:20]}} {
		for _, err := range []error{odd.Save(ctx), odd.Update(ctx, increment), odd.Rotate(ctx), odd.End(ctx)} {
			require.ErrorContains(t, err, "the session does not come from a Store")
		}
		require.Empty(t, odd.Token())
	}
	store := newStore[user](t, redistest.Mini(t).Client(t), &indexed)
	require.ErrorContains(t, start(t, store, tanaka).Update(ctx, nil), "fn is nil")
	require.ErrorContains(t, store.UpdateAll(ctx, "42", nil), "fn is nil")
}

func TestMaxBytes(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		names := len("user_id") + len("username") + len("role")
		store := newStore[user](t, c, &session.Options{MaxBytes: names + 10})
		fits, over := user{UserID: 42, Username: "12345678"}, user{UserID: 42, Username: "123456789"}
		require.EqualError(t, second(store.Start(ctx, over)), "session: start: too large: 30 bytes, more than 29")
		sess := start(t, store, fits)
		before := c.HGetAll(ctx, "session:"+sess.ID).Val()
		sess.Data = over
		require.ErrorIs(t, sess.Save(ctx), session.ErrTooLarge)
		require.ErrorIs(t, sess.Rotate(ctx), session.ErrTooLarge)
		require.ErrorIs(t, sess.Update(ctx, func(u *user) error { u.Role = "x"; return nil }), session.ErrTooLarge)
		require.Equal(t, before, c.HGetAll(ctx, "session:"+sess.ID).Val())

		lower := load(t, newStore[user](t, c, &session.Options{MaxBytes: 1}), sess.Token())
		lower.Data.Username = "1234567x"
		require.NoError(t, lower.Rotate(ctx), "after the limit was lowered, a session that does not grow can change")
		lower.Data.Username += "9"
		require.ErrorIs(t, lower.Save(ctx), session.ErrTooLarge)

		huge := user{Username: strings.Repeat("x", 1<<20)}
		require.ErrorIs(t, second(newStore[user](t, c, nil).Start(ctx, huge)), session.ErrTooLarge)
		store = newStore[user](t, c, &session.Options{MaxBytes: 2 << 20})
		require.Equal(t, huge, load(t, store, start(t, store, huge).Token()).Data)
	})
}

func TestWarningIfTheDefaultLifetimeIsShorter(t *testing.T) {
	logs, c := redistest.CaptureLog(t), redistest.Mini(t).Client(t)
	for _, opts := range []*session.Options{
		nil, {IdleTimeout: 12 * time.Hour}, {IdleTimeout: 24 * time.Hour, Lifetime: 12 * time.Hour},
		{IdleTimeout: 24 * time.Hour, Lifetime: -1}, {Lifetime: time.Minute},
	} {
		newStore[user](t, c, opts)
	}
	require.Empty(t, logs.Lines())
	newStore[user](t, c, &session.Options{IdleTimeout: 24 * time.Hour})
	require.Len(t, logs.Lines(), 1)
	require.Contains(t, logs.Lines()[0], "IdleTimeout=24h0m0s Lifetime=12h0m0s")
}
