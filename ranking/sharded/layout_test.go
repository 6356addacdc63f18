package sharded

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// must returns the result of a call that is expected to succeed.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func collect(b *Leaderboard) (all []ranking.Entry, _ error) {
	for e, err := range b.All(background) {
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

func TestAnotherNumberOfShards(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		four, eight := must(New(c, name, 4, &Options{TTL: time.Hour})), must(New(c, name, 8, nil))
		must(four.Set(background, "ann", 500))
		require.Positive(t, c.PTTL(background, four.marker).Val())
		for i, err := range []error{
			failure(eight.Set(background, "ann", 1)), failure(eight.SetBest(background, "ann", 1)),
			failure(eight.Increment(background, "ann", 1)), failure(eight.IncrementOnce(background, "ann", 1, "op")),
			eight.SetMany(background, map[string]float64{"ann": 1}), eight.Remove(background, "ann"), eight.Clear(background),
			failure(eight.Get(background, "ann")), failure(eight.GetMany(background, "ann")), failure(eight.Count(background)),
			failure(eight.Top(background, 1)), failure(eight.Top(background, 5000)), failure(collect(eight)),
		} {
			require.ErrorIs(t, err, ranking.ErrMismatch, i)
			require.ErrorContains(t, err, "shards is 8, but the board was written with 4")
		}
		require.EqualValues(t, 501, must(four.Increment(background, "ann", 1)).Score)

		// An empty board takes any number.
		require.NoError(t, four.Remove(background, "ann"))
		require.Equal(t, []ranking.Entry{}, must(eight.Top(background, 1)))
		must(eight.Set(background, "ann", 1))
		require.ErrorIs(t, failure(four.Set(background, "ann", 1)), ranking.ErrMismatch)
		require.NoError(t, eight.Clear(background))
		require.Zero(t, c.Exists(background, four.marker).Val())

		require.NoError(t, four.claim(background))
		require.ErrorIs(t, failure(eight.Set(background, "ann", 1)), ranking.ErrMismatch, "a first write is in flight")
	})
}

// The previous release keeps no marker. A wrong number must not lock out the right one.
func TestShardsWithoutMarker(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	four, eight := must(New(c, "game", 4, nil)), must(New(c, "game", 8, nil))
	require.NoError(t, c.ZAdd(background, four.shardOf("ann").key, redis.Z{Member: "ann", Score: 500}).Err())
	must(eight.Set(background, "bob", 1))
	require.EqualValues(t, 501, must(four.Increment(background, "ann", 1)).Score)
	require.EqualError(t, failure(four.Get(background, "cy")), `ranking/sharded: get "ranking:game": member not found`)
}

// The write has succeeded, so only the log tells that its marker is unconfirmed.
func TestFailedConfirmationIsLogged(t *testing.T) {
	confirmLog = new(logging.Throttle)
	logged, c := redistest.CaptureLog(t), redistest.Mini(t).Client(t)
	b, isBroken := newBoard(t, c, 4, nil), true
	c.AddHook(redistest.Around(func(cmds []redis.Cmder, send func() error) error {
		if isBroken && slices.Contains(cmds[0].Args(), any("4?")) && slices.Contains(cmds[0].Args(), any("4")) {
			return redis.ErrClosed
		}
		return send()
	}))
	must(b.Set(background, "alice", 1))
	must(b.Set(background, "alice", 2))
	require.Len(t, logged.Lines(), 1, "the second record is throttled")
	require.Contains(t, logged.Lines()[0], "the number of shards is not recorded")
	isBroken = false
	must(b.Set(background, "alice", 3))
	require.Equal(t, "4", c.Get(background, b.marker).Val())
}
