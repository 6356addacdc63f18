package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
	require.JSONEq(t, `{"name": "game", "member": "eve", "applied": true, "scores": [{"key": "ranking:game", "score": "+Inf"}]}`,
		o.text("boards remove game eve -apply -json"))
}
