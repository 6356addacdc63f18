package inspect_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

func TestRemoveUnderAnotherPrefixChangesNothing(t *testing.T) {
	onBoardServers(t, func(t *testing.T, in *inspect.Inspector, base string) {
		c, ctx, prefix := in.Client, t.Context(), base+"eu:"
		fillBoardWindows(t, c, "s1:windows", &ranking.Options{Prefix: prefix}, ranking.Window{Period: ranking.Daily}, ranking.Window{Period: ranking.AllTime})
		fillBoard[*ranking.Leaderboard](t)(ranking.New(c, "s1:dense", &ranking.Options{Prefix: prefix, Ties: ranking.Dense}))
		fillBoard[*sharded.Leaderboard](t)(sharded.New(c, "s1:shards", 2, &sharded.Options{Prefix: prefix}))
		for name, scores := range map[string]int{"windows": 2, "dense": 1, "shards": 1} {
			for _, wrong := range []inspect.BoardName{{Prefix: base, Name: "eu:s1:" + name}, {Prefix: prefix + "s1:", Name: name}, {Name: prefix + "s1:" + name}} {
				_, err := in.RemoveFromBoard(ctx, wrong.Prefix, wrong.Name, "dan", true)
				require.ErrorContains(t, err, fmt.Sprintf("the name %q with -prefix %q", "s1:"+name, prefix))
				require.NotErrorIs(t, err, inspect.ErrNotFound)
			}
			require.Len(t, redistest.Must[inspect.BoardRemoval](t)(in.RemoveFromBoard(ctx, prefix, "s1:"+name, "dan", true)).Scores, scores)
		}
		top := redistest.Must[inspect.BoardTop](t)(in.TopOfBoard(ctx, base, "eu:s1:dense", inspect.TopQuery{N: 1}))
		require.Equal(t, &inspect.BoardName{Name: "s1:dense", Prefix: prefix}, top.Other, "reading still works")

		// With windows under both prefixes, each call does its own part and names the other.
		fillBoardWindows(t, c, "eu:s1:windows", &ranking.Options{Prefix: base}, ranking.Window{Period: ranking.Daily})
		removal := redistest.Must[inspect.BoardRemoval](t)(in.RemoveFromBoard(ctx, base, "eu:s1:windows", "zoe", true))
		require.Equal(t, &inspect.BoardName{Name: "s1:windows", Prefix: prefix}, removal.Spared)
	})
}

// The target of the merge has no key yet, so no scan finds it.
func TestRemovalHoldsAgainstARunningMerge(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	for _, into := range []ranking.Period{ranking.AllTime, ranking.Monthly} {
		s, _ := redistest.Own(t)
		c, merger, ctx := s.Client(t), s.Client(t), t.Context()
		windows := []ranking.Window{{Period: ranking.Daily, Late: 48 * time.Hour}, {Period: into}}
		if into != ranking.AllTime {
			windows[1].Late = 48 * time.Hour
		}
		s.MidHour(t)
		game := redistest.Must[*ranking.Windows](t)(ranking.NewWindows(merger, "game", windows, &ranking.Options{Timeout: redistest.Patience}))
		players := map[string]float64{"mallory": 1e6}
		for i := range 21_000 {
			players[fmt.Sprint("player", i)] = float64(i)
		}
		require.NoError(t, game.Board(ranking.Daily).SetMany(ctx, players))

		removed := false
		merger.AddHook(redistest.AroundCommand(func(_ redis.Cmder, send func() error) error {
			for _, key := range c.Keys(ctx, "ranking:~*staged:*").Val() {
				if !removed && c.ZScore(ctx, key, "mallory").Err() == nil {
					_, err := (&inspect.Inspector{Client: c}).RemoveFromBoard(ctx, "ranking:", "game", "mallory", true)
					removed = err == nil
				}
			}
			return send()
		}))
		require.NoError(t, game.Board(into).Merge(ctx, ranking.Sum, game.Board(ranking.Daily)))
		require.True(t, removed)
		_, err := game.Board(into).Get(ctx, "mallory")
		require.ErrorIs(t, err, ranking.ErrNotFound)
	}
}
