package main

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

func TestBoardsOfEachKind(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.ACLSetUser(t.Context(), "operator", "~bare").Err())
	ctx, now, scores := t.Context(), time.Now().UTC(), map[string]float64{"ann": 5, "bob": 5, "eve": 1.5}
	for name, opts := range map[string]ranking.Options{"dense": {Ties: ranking.Dense}, "first": {Ties: ranking.EarliestFirst}, "bare": {NoPrefix: true}} {
		opts.Timeout = patient
		board := redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, name, &opts))
		for _, member := range []string{"ann", "bob", "eve"} {
			redistest.Must[ranking.Update](t)(board.Set(ctx, member, scores[member]))
		}
	}
	require.NoError(t, redistest.Must[*sharded.Leaderboard](t)(sharded.New(c, "big", 4, &sharded.Options{Timeout: patient})).SetMany(ctx, scores))
	days, err := ranking.NewWindows(c, "days", []ranking.Window{{Period: ranking.Daily}}, &ranking.Options{Timeout: patient})
	require.NoError(t, err)
	_, err = days.Set(ctx, now, "ann", 7)
	require.NoError(t, err)
	today := now.Format(time.DateOnly)

	require.Equal(t, `NAME   MEMBERS  SHARDS  WINDOWS
big    3        4       -
days   0        -       1
dense  3        -       -
first  3        -       -
`, o.text("boards list"))
	const header = "RANK  MEMBER  SCORE\n"
	for args, want := range map[string]string{
		"dense":                    header + "1     bob     5\n1     ann     5\n2     eve     1.5\n\n3 members, highest first, ranked as Dense.\n",
		"dense -lowest-first -n 1": header + "1     eve     1.5\n\n3 members, lowest first, ranked as Dense.\n",
		"first -n 2":               header + "1     ann     5\n2     bob     5\n\n3 members, highest first, ranked as EarliestFirst.\n",
		"bare -prefix '' -n 2":     header + "1     bob     5\n2     ann     5\n\n3 members, highest first, ranked as ByName.\n",
		"big -n 2":                 header + "1     bob     5\n1     ann     5\n\n3 members in 4 shards, highest first, ranked as Competition.\n",
		"days -window " + today:    header + "1     ann     7\n\n1 member, highest first, ranked as ByName.\n",
		"days":                     "The board has only windows: choose one with -window.\n\nWINDOW      PERIOD  MEMBERS\n" + today + "  daily   1\n",
	} {
		require.Equal(t, want, o.text("boards top "+args), args)
	}
	o.expect(exitNotFound, "boards top days -window 2001-01-01")
	o.expect(exitFailure, "boards top days -window yesterday")
	for _, board := range []string{"dense", "first", "bare -prefix ''", "big", "days"} {
		require.Contains(t, o.text("boards remove -apply "+board+" ann"), `Removed 1 score of "ann".`)
		o.expect(exitNotFound, "boards remove -apply "+board+" ann")
	}
}

func TestInfiniteScoreInJSON(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.Do(t.Context(), "zadd", "ranking:game", "inf", "eve", 1.5, "ann").Err())
	require.JSONEq(t, `{"name": "game", "members": 2, "ties": "ByName", "lowest_first": false,
		"entries": [{"rank": 1, "member": "eve", "score": "+Inf"}, {"rank": 2, "member": "ann", "score": 1.5}]}`, o.text("boards top game -json"))
	require.Equal(t, "+Inf", decoded[map[string]any](o, "boards show game eve")["score"])
	require.JSONEq(t, `{"name": "game", "member": "eve", "applied": true, "scores": [{"key": "ranking:game", "score": "+Inf"}]}`,
		o.text("boards remove game eve -apply -json"))
}

// Each member's rank must be the one that the application sees.
func TestShowAndTies(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	ctx, now := t.Context(), time.Now().UTC()
	rules := map[string]ranking.Ties{"byname": ranking.ByName, "competition": ranking.Competition, "dense": ranking.Dense, "first": ranking.EarliestFirst}
	members, scores := []string{"ann", "bob", "eve", "joe"}, map[string]float64{"ann": 5, "bob": 5, "eve": 1.5, "joe": 9}
	requireRanks := func(args string, want []ranking.Entry) {
		t.Helper()
		require.Equal(t, want, decoded[inspect.BoardTop](o, "boards top "+args).Entries, args)
		for _, entry := range want {
			require.Equal(t, entry, decoded[ranking.Entry](o, "boards show "+args+" "+entry.Member), args)
		}
		o.expect(exitNotFound, "boards show "+args+" an*")
	}
	for rule, ties := range rules {
		for flag, order := range map[string]ranking.Order{"": ranking.HighestFirst, " -lowest-first": ranking.LowestFirst} {
			name := fmt.Sprint(rule, order)
			windows := redistest.Must[*ranking.Windows](t)(ranking.NewWindows(c, name, []ranking.Window{{Period: ranking.AllTime}, {Period: ranking.Daily}},
				&ranking.Options{Ties: ties, Order: order, Timeout: patient}))
			for _, member := range members {
				_, err := windows.Set(ctx, now, member, scores[member])
				require.NoError(t, err)
			}
			want := redistest.Must[[]ranking.Entry](t)(windows.Board(ranking.AllTime).Top(ctx, 10))
			for _, args := range []string{name + flag, name + flag + " -window " + now.Format(time.DateOnly)} {
				if ties == ranking.EarliestFirst || ties == ranking.Dense {
					requireRanks(args, want)
					require.Contains(t, o.expect(exitFailure, "boards show "+args+" ann -ties competition").stderr, "contradicts Competition")
					o.expect(exitFailure, "boards top "+args+" -ties byname")
				}
				if ties != ranking.EarliestFirst {
					requireRanks(args+" -ties "+rule, want)
				}
			}
		}
	}
	keys := c.DBSize(ctx).Val()
	require.Equal(t, "RANK  MEMBER  SCORE\n3     eve     1.5\n\n4 members, highest first, ranked as Dense.\n", o.text("boards show byname0 eve -ties Dense"))
	require.Equal(t, keys, c.DBSize(ctx).Val(), "reading builds no index")

	big := redistest.Must[*sharded.Leaderboard](t)(sharded.New(c, "big", 4, &sharded.Options{Timeout: patient}))
	require.NoError(t, big.SetMany(ctx, scores))
	want := redistest.Must[[]ranking.Entry](t)(big.Top(ctx, 10))
	requireRanks("big -ties competition", want)
	o.expect(exitFailure, "boards show big ann -ties dense")
	require.EqualValues(t, 1, c.Del(ctx, "ranking:~shards:{ranking:big}").Val())
	requireRanks("big", want)
	require.JSONEq(t, `{"name": "big", "member": "ann", "rank": 2, "score": 5, "members": 4, "shards": 4, "ties": "Competition", "lowest_first": false}`,
		o.text("boards show big ann -json"))
}

func TestShowSaysWhereTheMemberMayBe(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.ZAdd(t.Context(), "ranking:~daily:{ranking:days}:2026-08-09", redis.Z{Member: "ann"}).Err())
	require.Contains(t, o.expect(exitNotFound, "boards show days ann").stderr, "choose one with -window")

	board := redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, "game", &ranking.Options{Prefix: "ranking:eu:", Ties: ranking.Dense, Timeout: patient}))
	redistest.Must[ranking.Update](t)(board.Set(t.Context(), "ann", 1))
	require.Contains(t, o.expect(exitFailure, "boards show eu:game ann").stderr, `use the name "game" with -prefix "ranking:eu:"`)
	require.Contains(t, o.text("boards show game ann -prefix ranking:eu:"), "ranked as Dense")
}
