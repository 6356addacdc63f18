package session_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestSecretInErrors(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &indexed)
	sess := start(t, store, tanaka)
	require.NoError(t, c.Set(ctx, "session:"+sess.ID, "theirs", 0).Err())
	errs := map[string]error{
		"token as ID":        second(store.ByID(ctx, sess.Token())),
		"token as exception": store.EndAll(ctx, "42", sess.Token()),
	}
	for name, op := range operations(store) {
		errs[name] = op(ctx, sess)
	}
	for name, err := range errs {
		require.Error(t, err, name)
		require.NotContains(t, fmt.Sprintf("%+v", err), sess.Token()[21:], name)
	}
}
