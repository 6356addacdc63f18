package session_test

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestStartLoadAndEnd(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		made := start(t, store, tanaka)
		require.Equal(t, tanaka, made.Data)
		require.WithinDuration(t, s.Now(t), made.CreatedAt, time.Minute)

		sess := load(t, store, made.Token())
		require.Equal(t, made.ID, sess.ID)
		require.Equal(t, made.Token(), sess.Token())
		require.Equal(t, tanaka, sess.Data)
		require.Equal(t, made.CreatedAt, sess.CreatedAt)
		require.WithinDuration(t, time.Now(), sess.LastSeen, time.Minute)
		require.WithinDuration(t, time.Now().Add(30*time.Minute), sess.ExpiresAt, time.Minute)

		byID, err := store.ByID(ctx, sess.ID)
		require.NoError(t, err)
		require.Equal(t, tanaka, byID.Data)
		require.Empty(t, byID.Token(), "an ID does not reveal the secret")

		require.NoError(t, sess.End(ctx))
		require.NoError(t, sess.End(ctx), "a second End is not an error")
		requireGone(t, c, sess.ID)
	})
}

func TestEndedSessionStaysEnded(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		for name, op := range operations(store) {
			sess := start(t, store, tanaka)
			require.NoError(t, sess.End(ctx))
			if err := op(ctx, sess); name != "end" {
				require.ErrorIs(t, err, session.ErrNotFound, name)
			}
			requireGone(t, c, sess.ID)
		}
	})
}

// The user logs out between the read of a request and the renewal that is due.
func TestEndBeforeRenewal(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, slow := s.Client(t), s.Client(t)
		sess := start(t, newStore[user](t, c, nil), tanaka)
		require.NoError(t, c.Expire(ctx, "session:"+sess.ID, time.Minute).Err())
		slow.AddHook(onScript(func(redis.Cmder) { require.NoError(t, sess.End(ctx)) }))
		require.ErrorIs(t, second(newStore[user](t, slow, nil).Load(ctx, sess.Token())), session.ErrNotFound)
		requireGone(t, c, sess.ID)
	})
}

// After a deployment a field may no longer fit. The user logs in again, and the error names the field.
func TestDataThatNoLongerFits(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		require.NoError(t, c.HSet(ctx, "session:"+sess.ID, "user_id", "confidential").Err())
		for name, err := range map[string]error{
			"load":   second(store.Load(ctx, sess.Token())),
			"by ID":  second(store.ByID(ctx, sess.ID)),
			"update": sess.Update(ctx, increment),
		} {
			require.ErrorIs(t, err, session.ErrNotFound, name)
			require.ErrorContains(t, err, `field "user_id" is not a valid int64`, name)
			require.NotContains(t, err.Error(), "confidential")
		}
		require.NoError(t, sess.End(ctx))
		requireGone(t, c, sess.ID)
	})
}

func logged(v any) string {
	var log bytes.Buffer
	slog.New(slog.NewTextHandler(&log, nil)).Info("login", "session", v)
	slog.New(slog.NewJSONHandler(&log, nil)).Info("login", "session", v)
	return log.String()
}
