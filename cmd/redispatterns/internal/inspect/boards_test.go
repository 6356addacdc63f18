package inspect_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// boardScores are written in this order, which is neither that of their names nor its reverse.
var boardScores = []ranking.Entry{{Member: "bob", Score: 5}, {Member: "zoe", Score: 5}, {Member: "ann", Score: 5}, {Member: "dan", Score: 1}}

type boardWriter interface {
	Set(context.Context, string, float64) (ranking.Update, error)
}

func fillBoard[B boardWriter](t *testing.T) func(B, error) B {
	return func(b B, err error) B {
		t.Helper()
		require.NoError(t, err)
		for _, e := range boardScores {
			_, err := b.Set(t.Context(), e.Member, e.Score)
			require.NoError(t, err)
		}
		return b
	}
}

// boardTime is a Sunday, so that a week can have the label of a day.
var boardTime = time.Date(2026, 8, 9, 11, 45, 0, 0, time.UTC)

// fillBoardWindows writes at boardTime.
func fillBoardWindows(t *testing.T, c redis.UniversalClient, name string, opts *ranking.Options, windows ...ranking.Window) {
	t.Helper()
	for i := range windows {
		windows[i].Late = 100 * 365 * 24 * time.Hour
	}
	w := redistest.Must[*ranking.Windows](t)(ranking.NewWindows(c, name, windows, opts))
	for _, e := range boardScores {
		_, err := w.Set(t.Context(), boardTime, e.Member, e.Score)
		require.NoError(t, err)
	}
}

// onBoardServers runs a test with a prefix of its own, on one server and on a Cluster.
func onBoardServers(t *testing.T, test func(t *testing.T, in *inspect.Inspector, prefix string)) {
	t.Parallel()
	t.Run("server", func(t *testing.T) {
		test(t, &inspect.Inspector{Client: redistest.Real(t).Client(t)}, redistest.ID()+"[*]:")
	})
	t.Run("cluster", func(t *testing.T) {
		redistest.Slow(t)
		test(t, &inspect.Inspector{Client: redistest.ThreeMasters(t).Client(t)}, redistest.ID()+":")
	})
}

func listedBoards(t *testing.T, in *inspect.Inspector, prefix string) []inspect.Board {
	t.Helper()
	return slices.Collect(redistest.Must[inspect.BoardList](t)(in.ListBoards(t.Context(), prefix)).All())
}

func TestListBoards(t *testing.T) {
	onBoardServers(t, func(t *testing.T, in *inspect.Inspector, prefix string) {
		c, ctx := in.Client, t.Context()
		require.Empty(t, listedBoards(t, in, prefix))

		dense := &ranking.Options{Prefix: prefix, Ties: ranking.Dense}
		b := fillBoard[*ranking.Leaderboard](t)(ranking.New(c, "game", dense))
		redistest.Must[ranking.Update](t)(b.IncrementOnce(ctx, "ann", 1, "match"))
		fillBoardWindows(t, c, "game", dense, ranking.Window{Period: ranking.Weekly}, ranking.Window{Period: ranking.Daily})
		fillBoardWindows(t, c, "{cup}:a}b", dense, ranking.Window{Period: ranking.Monthly})
		world := fillBoard[*sharded.Leaderboard](t)(sharded.New(c, "world", 8, &sharded.Options{Prefix: prefix}))
		redistest.Must[ranking.Update](t)(world.IncrementOnce(ctx, "ann", 1, "match"))
		fillBoardWindows(t, c, "other", &ranking.Options{Prefix: prefix + "eu:", Ties: ranking.Dense}, ranking.Window{Period: ranking.Daily})
		require.NoError(t, c.Set(ctx, prefix+"no board", 1, time.Hour).Err())

		require.Equal(t, []inspect.Board{
			{Name: "game", Members: 4, Windows: []inspect.BoardWindow{
				{Period: "daily", Label: "2026-08-09", Members: 4}, {Period: "weekly", Label: "2026-W32", Members: 4},
			}},
			{Name: "world", Members: 4, Shards: 8},
			{Name: "{cup}:a}b", Windows: []inspect.BoardWindow{{Period: "monthly", Label: "2026-08", Members: 4}}},
		}, listedBoards(t, in, prefix))
		_, err := in.ListBoards(ctx, "")
		require.ErrorContains(t, err, "the prefix is empty")
	})
}

func TestTopOfBoard(t *testing.T) {
	onBoardServers(t, func(t *testing.T, in *inspect.Inspector, prefix string) {
		c, ctx := in.Client, t.Context()
		top, entries := redistest.Must[inspect.BoardTop](t), redistest.Must[[]ranking.Entry](t)
		for ties, rule := range map[ranking.Ties]string{ranking.ByName: "ByName", ranking.Dense: "Dense", ranking.EarliestFirst: "EarliestFirst"} {
			for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
				name, opts, isLowest := fmt.Sprint(rule, order), &ranking.Options{Prefix: prefix, Ties: ties, Order: order}, order == ranking.LowestFirst
				want := entries(fillBoard[*ranking.Leaderboard](t)(ranking.New(c, name, opts)).Top(ctx, 10))
				fillBoardWindows(t, c, name, opts, ranking.Window{Period: ranking.Daily})
				require.Equal(t, inspect.BoardTop{
					Name: name, Members: 4, Ties: rule, LowestFirst: isLowest, Entries: want[:3],
					Windows: []inspect.BoardWindow{{Period: "daily", Label: "2026-08-09", Members: 4}},
				}, top(in.TopOfBoard(ctx, prefix, name, inspect.TopQuery{N: 3, LowestFirst: isLowest})))
				require.Equal(t, inspect.BoardTop{Name: name, Window: "daily:2026-08-09", Members: 4, Ties: rule, LowestFirst: isLowest, Entries: want},
					top(in.TopOfBoard(ctx, prefix, name, inspect.TopQuery{N: 10, LowestFirst: isLowest, Window: "2026-08-09"})))
			}
		}
		require.True(t, top(in.TopOfBoard(ctx, prefix, "EarliestFirst1", inspect.TopQuery{N: 1})).LowestFirst, "the board records its order")

		world := fillBoard[*sharded.Leaderboard](t)(sharded.New(c, "world", 8, &sharded.Options{Prefix: prefix, Order: ranking.LowestFirst}))
		require.Equal(t, inspect.BoardTop{Name: "world", Members: 4, Shards: 8, Ties: "Competition", LowestFirst: true, Entries: entries(world.Top(ctx, 10))},
			top(in.TopOfBoard(ctx, prefix, "world", inspect.TopQuery{N: 10, LowestFirst: true})))
		fillBoard[*ranking.Leaderboard](t)(ranking.New(c, "world", &ranking.Options{Prefix: prefix}))
		require.Equal(t, []inspect.Board{{Name: "world", Members: 4, Shards: 8}}, top(in.TopOfBoard(ctx, prefix, "world", inspect.TopQuery{N: 1})).Namesakes)

		fillBoardWindows(t, c, "quiz", &ranking.Options{Prefix: prefix},
			ranking.Window{Period: ranking.Hourly, Location: time.FixedZone("IST", 330*60)}, ranking.Window{Period: ranking.Daily},
			ranking.Window{Period: ranking.Weekly, WeekStart: new(time.Sunday)}, ranking.Window{Period: ranking.Monthly})
		quiz := top(in.TopOfBoard(ctx, prefix, "quiz", inspect.TopQuery{N: 10}))
		require.Equal(t, []ranking.Entry{}, quiz.Entries)
		require.Len(t, quiz.Windows, 4)
		for _, w := range quiz.Windows {
			got := top(in.TopOfBoard(ctx, prefix, "quiz", inspect.TopQuery{N: 10, Window: w.Period + ":" + w.Label}))
			require.Equal(t, w.Period+":"+w.Label, got.Window)
			require.Len(t, got.Entries, 4, w)
		}

		for _, bad := range []struct {
			name     string
			query    inspect.TopQuery
			text     string
			notFound bool
		}{
			{"qui", inspect.TopQuery{N: 1}, `board "qui"`, true},
			{"*", inspect.TopQuery{N: 1}, `board "*"`, true},
			{"quiz", inspect.TopQuery{N: 1, Window: "2026-08-10"}, `window "2026-08-10"`, true},
			{"quiz", inspect.TopQuery{N: 1, Window: "today"}, "must be a label such as", false},
			{"quiz", inspect.TopQuery{}, "n is 0", false},
			{"", inspect.TopQuery{N: 1}, "the name is empty", false},
			{"EarliestFirst0", inspect.TopQuery{N: 1, LowestFirst: true}, "cannot be ranked lowest first", false},
		} {
			_, err := in.TopOfBoard(ctx, prefix, bad.name, bad.query)
			require.ErrorContains(t, err, bad.text)
			require.Equal(t, bad.notFound, errors.Is(err, inspect.ErrNotFound), err)
		}
	})
}

func TestRemoveFromBoard(t *testing.T) {
	onBoardServers(t, func(t *testing.T, in *inspect.Inspector, prefix string) {
		c, ctx, removal := in.Client, t.Context(), redistest.Must[inspect.BoardRemoval](t)
		opts := &ranking.Options{Prefix: prefix, Ties: ranking.EarliestFirst}
		names := []string{"game", "game2", "game:x", "my:game", "g*"}
		for _, name := range names {
			fillBoardWindows(t, c, name, opts, ranking.Window{Period: ranking.Hourly}, ranking.Window{Period: ranking.Weekly}, ranking.Window{Period: ranking.AllTime})
			fillBoard[*sharded.Leaderboard](t)(sharded.New(c, name, 4, &sharded.Options{Prefix: prefix}))
		}
		// Windows can be stored without an index, and shards without a marker.
		for _, role := range []string{"windows", "shards"} {
			require.EqualValues(t, 1, c.Del(ctx, prefix+"~"+role+":{"+prefix+"game}").Val())
		}

		plan := removal(in.RemoveFromBoard(ctx, prefix, "game", "zoe", false))
		require.False(t, plan.Applied)
		require.Len(t, plan.Scores, 4)
		require.Equal(t, inspect.BoardScore{Key: prefix + "game", Score: 5}, plan.Scores[0])
		require.Equal(t, "weekly:2026-W32", plan.Scores[2].Window)
		require.Equal(t, 4, plan.Scores[3].Shards)

		plan.Applied = true
		require.Equal(t, plan, removal(in.RemoveFromBoard(ctx, prefix, "game", "zoe", true)))
		require.Equal(t, []string{"ann"}, c.HKeys(ctx, prefix+"~weeklynumbers:{"+prefix+"game}:2026-W32").Val())
		_, err := in.RemoveFromBoard(ctx, prefix, "game", "zoe", true)
		require.ErrorIs(t, err, inspect.ErrNotFound)
		require.ErrorContains(t, err, `member "zoe"`)
		require.Len(t, removal(in.RemoveFromBoard(ctx, prefix, "game", "ann", false)).Scores, 4)

		require.Len(t, removal(in.RemoveFromBoard(ctx, prefix, "g*", "zoe", true)).Scores, 4)
		for _, name := range names[1:4] {
			require.Len(t, removal(in.RemoveFromBoard(ctx, prefix, name, "zoe", false)).Scores, 4, name)
		}
		_, err = in.RemoveFromBoard(ctx, prefix, "gam", "zoe", true)
		require.EqualError(t, err, `board "gam": not found`)
		_, err = in.RemoveFromBoard(ctx, prefix, "game", "", true)
		require.EqualError(t, err, "the member is empty")
	})
}

func TestBoardWithoutPrefix(t *testing.T) {
	t.Parallel()
	c, ctx := redistest.Mini(t).Client(t), t.Context()
	in, windows := &inspect.Inspector{Client: c}, []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}
	fillBoardWindows(t, c, "game", &ranking.Options{NoPrefix: true, Ties: ranking.Dense}, windows...)
	fillBoardWindows(t, c, "game", nil, windows...)
	fillBoard[*sharded.Leaderboard](t)(sharded.New(c, "game", 2, nil))

	require.Equal(t, "Dense", redistest.Must[inspect.BoardTop](t)(in.TopOfBoard(ctx, "", "game", inspect.TopQuery{N: 1})).Ties)
	require.Len(t, redistest.Must[inspect.BoardRemoval](t)(in.RemoveFromBoard(ctx, "", "game", "zoe", true)).Scores, 2)
	require.Equal(t, []inspect.Board{
		{Name: "game", NoPrefix: true, Members: 3, Windows: []inspect.BoardWindow{{Period: "daily", Label: "2026-08-09", Members: 3}}},
		{Name: "game", Members: 4, Windows: []inspect.BoardWindow{{Period: "daily", Label: "2026-08-09", Members: 4}}},
		{Name: "game", Members: 4, Shards: 2},
	}, listedBoards(t, in, "ranking:"))
}

// In Adelaide, the hour that contains the turn of the year in UTC can be stored as two windows.
func TestBoardWithASplitHour(t *testing.T) {
	t.Parallel()
	c, ctx := redistest.Mini(t).Client(t), t.Context()
	in := &inspect.Inspector{Client: c}
	for i, label := range []string{"2026-12-31T23:30", "2027-01-01T00:00"} {
		require.NoError(t, c.ZAdd(ctx, "ranking:~hourly:{ranking:game}:"+label, redis.Z{Member: "zoe", Score: float64(i)}).Err())
	}
	require.Equal(t, []ranking.Entry{{Rank: 1, Member: "zoe"}},
		redistest.Must[inspect.BoardTop](t)(in.TopOfBoard(ctx, "ranking:", "game", inspect.TopQuery{N: 1, Window: "2026-12-31T23:30"})).Entries)
	require.Len(t, redistest.Must[inspect.BoardRemoval](t)(in.RemoveFromBoard(ctx, "ranking:", "game", "zoe", true)).Scores, 2)
	require.Empty(t, c.Keys(ctx, "*").Val())
}

func TestReadingBoardsWritesNothing(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
	c, ctx, prefix := s.Client(t), t.Context(), redistest.ID()+":"
	fillBoardWindows(t, c, "game", &ranking.Options{Prefix: prefix, Ties: ranking.EarliestFirst, TTL: time.Hour},
		ranking.Window{Period: ranking.Daily}, ranking.Window{Period: ranking.AllTime})
	fillBoard[*sharded.Leaderboard](t)(sharded.New(c, "world", 2, &sharded.Options{Prefix: prefix, TTL: time.Hour}))
	network := s.Network(t)
	network.Begin(redistest.ReadOnly)
	in := &inspect.Inspector{Client: network.Client(t)}
	listedBoards(t, in, prefix)
	for _, name := range []string{"game", "world"} {
		redistest.Must[inspect.BoardTop](t)(in.TopOfBoard(ctx, prefix, name, inspect.TopQuery{N: 10}))
		redistest.Must[inspect.BoardRemoval](t)(in.RemoveFromBoard(ctx, prefix, name, "zoe", false))
		_, err := in.RemoveFromBoard(ctx, prefix, name, "zoe", true)
		require.ErrorContains(t, err, "READONLY")
	}
}
