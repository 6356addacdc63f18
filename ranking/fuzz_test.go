package ranking_test

import (
	"math"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// Any member and operation from 1 byte to 64 KiB is stored byte for byte, and any finite score bit
// for bit.
func FuzzMember(f *testing.F) {
	for _, text := range redistest.Hostile() {
		f.Add(text, "op", 1500.0)
		f.Add("alice", text, 0.1)
	}
	for _, score := range []float64{
		math.NaN(), math.Inf(1), math.Copysign(0, -1), math.MaxFloat64, 5e-324, 1<<53 + 2, 0.1 + 0.2,
	} {
		f.Add("\x00ooooooooo", "op", score)
		f.Add("\x00oooooooooa", "op", score)
	}
	c := redistest.Mini(f).Client(f)
	boards := []*ranking.Leaderboard{
		newBoard(f, c, &ranking.Options{Ties: ranking.Competition}), newBoard(f, c, &ranking.Options{Ties: ranking.EarliestFirst}),
	}
	f.Fuzz(func(t *testing.T, member, operation string, score float64) {
		for _, b := range boards {
			require.NoError(t, b.Clear(background))
			u, err := b.Set(background, member, score)
			switch {
			case member == "" || len(member) > maxLength:
				require.Error(t, err)
				return
			case math.IsNaN(score) || math.IsInf(score, 0):
				require.ErrorIs(t, err, ranking.ErrInvalidScore)
				return
			}
			require.NoError(t, err)
			want := standing(1, member, score+0, 1)
			require.Equal(t, want, u.Standing)
			got, err := b.Get(background, member)
			require.NoError(t, err)
			require.Equal(t, want, got)
			around, err := b.Around(background, member, 1, 1)
			require.NoError(t, err)
			require.Equal(t, []ranking.Entry{want.Entry}, around)
			for range 2 {
				_, err = b.IncrementOnce(background, member, 0, operation)
				require.Equal(t, operation == "" || len(operation) > maxLength, err != nil, "%v", err)
			}
			_, err = b.Get(background, member+"'s friend")
			require.ErrorIs(t, err, ranking.ErrNotFound)
			redistest.OneLine(t, err)
			require.NoError(t, b.Remove(background, member))
			require.Empty(t, collect(t, b))
		}
	})
}

// Anybody may write what is stored about an operation. If it makes no sense, that is an error.
func FuzzStoredOperation(f *testing.F) {
	for _, text := range append(redistest.Hostile(), "0 1 5 1 0 0", "0 1 5 1 0 0 0", "0 0x1 1 1 1 1", "0 1 1e999 1 1 1") {
		f.Add(text)
	}
	c := redistest.Mini(f).Client(f, func(o *redis.Options) { o.ReadTimeout = time.Minute }) // for the longest texts
	b := newBoardNamed(f, c, "game", nil)
	_, err := b.IncrementOnce(background, "alice", 1, "op")
	require.NoError(f, err)
	key := c.Keys(background, "ranking:~once*").Val()[0]
	f.Fuzz(func(t *testing.T, text string) {
		require.NoError(t, c.Set(background, key, text, 0).Err())
		if _, err := b.IncrementOnce(background, "alice", 1, "op"); err != nil {
			redistest.OneLine(t, err)
		}
	})
}
