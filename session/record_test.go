package session_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// Other programs read the hash: its fields, its types and its TTL are documented.
func TestShapeInRedis(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		sess := start(t, newStore[user](t, c, nil), tanaka)
		var scanned user
		require.NoError(t, c.HGetAll(ctx, "session:"+sess.ID).Scan(&scanned))
		require.Equal(t, tanaka, scanned, "go-redis reads it")
		hash := c.HGetAll(ctx, "session:"+sess.ID).Val()
		require.Len(t, hash, 3+3)
		require.Regexp(t, `^\d{1,16}$`, hash["_v"])
		require.Regexp(t, `^[A-Za-z0-9_-]{43}$`, hash["_t"])
		require.Regexp(t, `^\d{16} 1800000 43200000 \d{13}$`, hash["_c"])
		require.InDelta(t, 1800, c.TTL(ctx, "session:"+sess.ID).Val().Seconds(), 60)
	})
}

func TestHashThatIsNotASession(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		key := "session:" + sess.ID
		require.NoError(t, c.Del(ctx, key).Err())
		require.NoError(t, c.HSet(ctx, key, "role", "theirs").Err())
		for name, op := range operations(store) {
			if err := op(ctx, sess); name != "end" {
				require.ErrorIs(t, err, session.ErrNotFound, name)
			}
		}
		require.Equal(t, map[string]string{"role": "theirs"}, c.HGetAll(ctx, key).Val())

		require.NoError(t, c.HSet(ctx, key, "_v", "1").Err())
		err := second(store.Load(ctx, sess.Token()))
		require.ErrorIs(t, err, session.ErrNotFound, "without a stored secret no token is valid")
	})
}
