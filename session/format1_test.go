package session_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// Two secrets and their hashes.
const (
	oldSecret, oldHash           = "LOGIN2SECRET2OF2TANAKA2222", "FXJ6Al6gpsdMTaJ70BhE1yO6MMByeiu95xWt3WyLXiE"
	replacedSecret, replacedHash = "PREVIOUSSECRETPREVIOUSSECR", "raGXmhI5-2wjYKUczIvZQzWLGxr1d5Il8RqnJBX34cA"
)

// format1 writes a session of user 42 that is an hour old and has 10 minutes left, with further fields.
func format1(t *testing.T, c *redis.Client, now time.Time, fields ...any) (id, token string) {
	t.Helper()
	id, created := redistest.ID()[:20], now.Add(-time.Hour)
	all := append([]any{"user_id", 42, "_v", "9223372036854775806", "_t", oldHash, "_c", created.UnixMilli()}, fields...)
	require.NoError(t, c.HSet(ctx, "session:"+id, all...).Err())
	makeDue(t, c, id)
	require.NoError(t, c.ZAdd(ctx, "session:user:42", redis.Z{Score: float64(created.UnixMicro()), Member: id}).Err())
	return id, id + "." + oldSecret
}

func TestFormat1Times(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c, now := s.Client(t), s.Now(t)
		store := newStore[user](t, c, &session.Options{IdleTimeout: 40 * time.Minute})
		in := func(d time.Duration) int64 { return now.Add(d).UnixMilli() }
		for name, tt := range map[string]struct {
			fields                 []any
			unused, left, lifetime time.Duration
		}{
			"bounded":   {[]any{"_x", in(time.Hour)}, 30 * time.Minute, 40 * time.Minute, 2 * time.Hour},
			"unbounded": {nil, 30 * time.Minute, 40 * time.Minute, century},
			"ending":    {[]any{"_x", in(10 * time.Minute), "_s", in(-5 * time.Minute)}, 5 * time.Minute, 10 * time.Minute, 70 * time.Minute},
		} {
			id, token := format1(t, c, now, tt.fields...)
			sess, err := store.ByID(ctx, id)
			require.NoError(t, err, name)
			require.Equal(t, in(-time.Hour), sess.CreatedAt.UnixMilli(), name)
			require.WithinDuration(t, time.Now().Add(-tt.unused), sess.LastSeen, time.Minute, name)
			require.NoError(t, writes["save"](sess, rename), name)

			require.Equal(t, sess.Data, load(t, store, token).Data, name)
			require.InDelta(t, tt.left, c.PTTL(ctx, "session:"+id).Val(), float64(time.Minute), name)
			hash := c.HGetAll(ctx, "session:"+id).Val()
			require.Regexp(t, fmt.Sprintf(`^%d000 2400000 %d \d+$`, in(-time.Hour), tt.lifetime.Milliseconds()), hash["_c"], name)
			require.Empty(t, hash["_x"]+hash["_s"], name)
		}
		id, token := format1(t, c, now)
		load(t, newStore[user](t, c, &session.Options{IdleTimeout: 5 * time.Minute}), token)
		requireTTL(t, c, id, 5*time.Minute)

		for grace, want := range map[time.Duration]error{time.Minute: nil, -time.Second: session.ErrNotFound} {
			id, _ := format1(t, c, now, "_p", replacedHash, "_g", in(grace))
			require.ErrorIs(t, second(store.Load(ctx, id+"."+replacedSecret)), want)
		}
	})
}

func TestFormat1Index(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c, now := s.Client(t), s.Now(t)
		store := newStore[user](t, c, &session.Options{UserField: "user_id", MaxPerUser: 3})
		_, evicted := format1(t, c, now)
		require.NoError(t, c.Del(ctx, "session:user:42").Err())
		displaced, _ := format1(t, c, now.Add(-2*time.Minute))
		unused, _ := format1(t, c, now.Add(-time.Minute))
		used, token := format1(t, c, now)
		load(t, store, token)
		require.Equal(t, []string{displaced, unused, used}, ids(t, store, "42"))
		latest := start(t, store, tanaka)
		require.Equal(t, []string{unused, used, latest.ID}, ids(t, store, "42"))
		require.NoError(t, store.EndAll(ctx, "42"))
		require.False(t, survivesRenewal(t, c, store, evicted))
		require.Equal(t, []string{"session:~revoked:{session:~user:42}"}, c.Keys(ctx, "*").Val())

		id, token := format1(t, c, now, "role", "admin")
		changed := newStore[retagged](t, c, &session.Options{UserField: "uid"})
		require.ErrorIs(t, second(changed.Load(ctx, token)), session.ErrNotFound)
		require.NoError(t, changed.EndAll(ctx, "42"))
		requireGone(t, c, id)

		require.NoError(t, c.Set(ctx, "session:user:42", "the application's", 0).Err())
		start(t, store, tanaka)
		require.Len(t, ids(t, store, "42"), 1)
		require.NoError(t, store.EndAll(ctx, "42"))
	})
}

// The upgrade command marks sessions whose cookie was persistent.
func TestFormat1PersistentCookie(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	m := newManager(t, c, &indexed, nil)
	_, token := format1(t, c, s.Now(t), "_r", 1)
	cookie := &http.Cookie{Name: "__Host-session", Value: token}
	for range 2 { // in each format
		cookie = serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, second(m.Rotate(w, r))) }, cookie).Cookies()[0]
		require.Positive(t, cookie.MaxAge)
	}
}
