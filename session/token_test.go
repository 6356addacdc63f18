package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// The secret has 128 random bits or more, and each of them is set in half of the tokens.
func TestTokenIsRandom(t *testing.T) {
	t.Parallel()
	const alphabet, tokens = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", 500
	store := newStore[user](t, redistest.Mini(t).Client(t), nil)
	var ones [26 * 5]int
	for range tokens {
		_, secret, _ := strings.Cut(start(t, store, tanaka).Token(), ".")
		require.Len(t, secret, 26)
		for i, letter := range secret {
			for bit := range 5 {
				ones[5*i+bit] += strings.IndexRune(alphabet, letter) >> bit & 1
			}
		}
	}
	for i, n := range ones {
		require.InDelta(t, tokens/2, n, 0.14*tokens, "bit %d", i) // more than six standard deviations
	}
}

// Neither the ID nor what Redis stores opens the session. An attempt does not keep it alive.
func TestTokenWithAWrongSecret(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess, other := start(t, store, tanaka), start(t, store, tanaka)
		require.NoError(t, c.PExpire(ctx, "session:"+sess.ID, time.Minute).Err())
		hash := c.HGet(ctx, "session:"+sess.ID, "_t").Val()
		for _, wrong := range []string{hash, hash[:26], other.Token()[21:], sess.ID, strings.Repeat("A", 26)} {
			require.ErrorIs(t, second(store.Load(ctx, sess.ID+"."+wrong)), session.ErrNotFound)
		}
		requireTTL(t, c, sess.ID, time.Minute)
		load(t, store, sess.Token())
	})
}
