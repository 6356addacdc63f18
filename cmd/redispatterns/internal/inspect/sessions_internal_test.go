package inspect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestSessionKey(t *testing.T) {
	t.Parallel()
	c, ctx := redistest.Mini(t).Client(t), t.Context()
	for _, prefix := range []string{"session:", "session:visitor:"} {
		store, err := session.New[anySession](c, &session.Options{Prefix: prefix, UserField: "~user"})
		require.NoError(t, err)
		_, err = store.Remember(ctx, anySession{"a}b"}, time.Hour)
		require.NoError(t, err)
		require.NoError(t, store.EndAll(ctx, "7"))
	}
	keys := c.Keys(ctx, "*").Val()
	require.Len(t, keys, 6)
	for _, key := range keys {
		ours, needsTTL := sessionKey(key, "session:")
		require.True(t, ours && needsTTL, key)
	}
	for key, want := range map[string]bool{"session:user:42": true, "session:settings": false, "lock:AAAAAAAAAAAAAAAAAAAA": false} {
		ours, needsTTL := sessionKey(key, "session:")
		require.Equal(t, want, ours, key)
		require.False(t, needsTTL, key)
	}
}
