package ranking_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestBadOptions(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for _, bad := range []struct {
		name, reason string
		opts         *ranking.Options
	}{
		{"", "the name is empty", nil},
		{"~game", "begins with ~", nil},
		{"game", "has a { but no {tag}", &ranking.Options{Prefix: "a{"}},
		{"game", "Options.Order is 7, must be HighestFirst or LowestFirst", &ranking.Options{Order: 7}},
		{"game", "Options.Ties is 9, must be a rule from ByName to EarliestFirst", &ranking.Options{Ties: 9}},
		{"game", "Options.MaxSize is -1, must not be negative", &ranking.Options{MaxSize: -1}},
		{"game", "Options.TTL is 1µs, must be at least 1ms", &ranking.Options{TTL: time.Microsecond}},
		{"game", "Options.Timeout is -1s, must be at least 1ms", &ranking.Options{Timeout: -time.Second}},
		{"game", `Options.Prefix is "a:", must be empty with NoPrefix`, &ranking.Options{Prefix: "a:", NoPrefix: true}},
		{"", "the name is empty", &ranking.Options{NoPrefix: true}},
	} {
		_, err := ranking.New(c, bad.name, bad.opts)
		require.ErrorContains(t, err, bad.reason)
		require.ErrorContains(t, err, fmt.Sprintf("ranking: new %q: ", bad.name))
	}
	for _, c := range []*redis.Client{nil} {
		_, err := ranking.New(c, "game", nil)
		require.ErrorContains(t, err, "the client is nil")
	}
	_, err := ranking.New(nil, "game", nil)
	require.ErrorContains(t, err, "the client is nil")
}

func TestNoPrefix(t *testing.T) {
	t.Parallel()
	cluster := redistest.OneNode(t).Client(t)
	for kind, opts := range kinds {
		key := "~" + redistest.ID() + "}"
		opts.NoPrefix = true
		require.NoError(t, cluster.ZAdd(background, key, redis.Z{Member: "alice", Score: 7}).Err())
		b := newBoardNamed(t, cluster, key, &opts)
		require.Equal(t, []ranking.Entry{entry(1, "alice", 7)}, collect(t, b))
		for _, op := range operationsOf(opts) {
			require.NoError(t, op.do(background, b), "%s, %s", kind, op.name)
		}
	}

	// The user may touch nothing but the sorted set.
	b := newBoardNamed(t, restricted(t, redistest.Real(t), "~scores"), "scores", &ranking.Options{NoPrefix: true})
	fill(t, b, scored{"alice", 7})
	require.Equal(t, standing(1, "alice", 7, 1), must(b.Get(background, "alice")))
	require.NoError(t, b.Clear(background))
}
