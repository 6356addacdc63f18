package inspect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// Without Options.TTL, exactly the keys that need a TTL have one.
func TestBoardKeyKnowsWhatTheLibraryWrites(t *testing.T) {
	t.Parallel()
	s, ctx := redistest.Mini(t), t.Context()
	c := s.Client(t)
	for name, ties := range map[string]ranking.Ties{"dense": ranking.Dense, "{a}earliest": ranking.EarliestFirst} {
		w, err := ranking.NewWindows(c, name, []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, &ranking.Options{Ties: ties})
		require.NoError(t, err)
		world, err := sharded.New(c, name, 2, nil)
		require.NoError(t, err)
		require.NoError(t, w.Board(ranking.AllTime).Clear(ctx))
		require.NoError(t, world.Clear(ctx))
		for _, member := range []string{"ann", "bob"} {
			redistest.Must[map[ranking.Period]ranking.Update](t)(w.IncrementOnce(ctx, time.Time{}, member, 1, "match"))
			redistest.Must[ranking.Update](t)(w.Board(ranking.Daily).IncrementOnce(ctx, member, 1, "match"))
			redistest.Must[ranking.Update](t)(world.IncrementOnce(ctx, member, 1, "match"))
		}
	}
	require.Greater(t, len(s.Mini.Keys()), 30)
	for _, key := range s.Mini.Keys() {
		ours, needsTTL := boardKey(key, "ranking:")
		require.True(t, ours, key)
		require.Equal(t, s.Mini.TTL(key) > 0, needsTTL, key)
	}
	ours, _ := boardKey("session:x", "ranking:")
	require.False(t, ours)
}
