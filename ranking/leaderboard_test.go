package ranking_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestClimbed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, now, want int }{
		{3, 1, 2}, {1, 3, -2}, {2, 2, 0},
		{0, 1, 0},  // new
		{0, 0, 0},  // new, and not good enough
		{1, 0, -3}, // dropped off a board with three members
	} {
		u := ranking.Update{Standing: standing(c.now, "a", 1, 3), Previous: entry(c.before, "a", 1)}
		require.Equal(t, c.want, u.Climbed(), "from %d to %d", c.before, c.now)
	}
}

func TestBadArgumentsSendNothing(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	sent, b := redistest.Count(c), newBoard(t, c, nil)
	fails := func(reason string) func(any, error) {
		return func(_ any, err error) {
			t.Helper()
			require.ErrorContains(t, err, reason)
		}
	}
	for _, write := range writesOf(b) {
		fails("the member is empty")(write(background, "", 1))
		fails("the member has 65537 bytes, must have at most 65536")(write(background, tooLong, 1))
		for _, score := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
			_, err := write(background, "alice", score)
			require.ErrorIs(t, err, ranking.ErrInvalidScore)
			require.ErrorContains(t, err, fmt.Sprint(score))
		}
	}
	fails("the operation is empty")(b.IncrementOnce(background, "a", 1, ""))
	fails("the member is empty")(b.Get(background, ""))
	fails("the member is empty")(b.GetMany(background, "a", ""))
	fails("the member is empty")(b.Around(background, "", 1, 1))
	fails("above is -1 and below is 1")(b.Around(background, "a", -1, 1))
	fails("n is 0, must be at least 1")(b.Top(background, 0))
	fails("n is 0, must be at least 1")(b.Between(background, 0, 1, 0))
	fails("a bound is NaN")(b.Between(background, math.NaN(), 1, 1))
	fails("first is 0, must be at least 1")(b.Range(background, 0, 1))
	fails("the member is empty")(nil, b.Remove(background, "a", ""))
	fails("a bound is NaN")(b.CountBetween(background, 0, math.NaN()))
	fails("invalid score: +Inf")(b.RankOf(background, math.Inf(1)))
	fails("entries is nil")(nil, b.Replace(background, nil))
	fails("deltas has 1001 members, must have at most 1000")(nil, b.IncrementMany(background, numbered(1001, third)))
	fails("the operation has 65537 bytes, must have at most 65536")(b.IncrementOnce(background, "a", 1, tooLong))
	fails("how is 7")(nil, b.Merge(background, 7, b))
	fails("no boards are given")(nil, b.Merge(background, ranking.Sum))
	fails("board 0 is nil")(nil, b.Merge(background, ranking.Sum, nil))
	friends, err := b.GetMany(background)
	require.NoError(t, err)
	require.Empty(t, friends)
	require.NoError(t, b.SetMany(background, nil))
	require.NoError(t, b.Remove(background))
	require.Zero(t, sent.Trips())
}

type write = func(ctx context.Context, member string, score float64) (ranking.Update, error)

// writesOf returns all methods that write a score. The Update of SetMany has only the score.
func writesOf(b *ranking.Leaderboard) map[string]write {
	return map[string]write{
		"set": b.Set, "set best": b.SetBest, "increment": b.Increment,
		"increment once": func(ctx context.Context, member string, delta float64) (ranking.Update, error) {
			return b.IncrementOnce(ctx, member, delta, redistest.ID())
		},
		"set many": func(ctx context.Context, member string, score float64) (ranking.Update, error) {
			err := b.SetMany(ctx, map[string]float64{member: score, "other": 1})
			return ranking.Update{Standing: standing(0, member, score+0, 0)}, err
		},
	}
}

// Names may have any bytes. Redis stores boards in another way from 129 members or 65 bytes on.
func TestNames(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c := s.Client(t)
		for _, length := range []int{64, 65} {
			if s.IsReal() { // miniredis stores all boards in one way
				b, m := newBoard(t, c, &opts), newModel(&opts)
				for n := range 130 {
					member := strings.Repeat(string(rune('a'+n%26)), length-2) + string(rune(0x100+n))
					u, err := b.Set(background, member, float64(n/3))
					require.NoError(t, err)
					require.Equal(t, m.put(member, float64(n/3)), u)
				}
				require.Equal(t, m.entries(), collect(t, b))
			}
		}
		for _, member := range append(redistest.Hostile(), "-inf", "nan", "(5", strings.Repeat("k", maxLength)) {
			if member == "" || len(member) > maxLength {
				continue
			}
			b := newBoard(t, c, &opts)
			fill(t, b, scored{member, 5})
			u, err := b.IncrementOnce(background, member, 5, member)
			require.NoError(t, err)
			require.Equal(t, standing(1, member, 10, 1), u.Standing)
			require.Equal(t, []ranking.Entry{entry(1, member, 10)}, collect(t, b))
		}
	})
}

func TestJSON(t *testing.T) {
	t.Parallel()
	u := ranking.Update{Standing: standing(1, "alice", 5, 2), Previous: entry(2, "alice", 3)}
	text, err := json.Marshal(map[ranking.Period]ranking.Update{ranking.Weekly: u})
	require.NoError(t, err)
	require.JSONEq(t, `{"weekly": {"rank": 1, "member": "alice", "score": 5, "total": 2,
		"previous": {"rank": 2, "member": "alice", "score": 3}}}`, string(text))
	var back map[ranking.Period]ranking.Update
	require.NoError(t, json.Unmarshal(text, &back))
	require.Equal(t, u, back[ranking.Weekly])
	require.Error(t, json.Unmarshal([]byte(`{"yearly": {}}`), &back))
	_, err = json.Marshal(ranking.Period(9))
	require.ErrorContains(t, err, "Period(9)")
}

func TestStoredLongNames(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	require.NoError(t, c.ZAdd(background, "ranking:"+tooLong, redis.Z{Member: tooLong, Score: 1}).Err())
	b := newBoardNamed(t, c, tooLong, nil)
	for _, op := range operations {
		if op.writes {
			err := op.do(background, b)
			require.ErrorContains(t, err, "the name has 65537 bytes", op.name)
			require.Less(t, len(err.Error()), 400)
		}
	}
	require.ErrorContains(t, failure(newWindows(t, c, tooLong, everyWindow, nil).Set(background, now, "a", 1)), "the name has")
	require.Equal(t, standing(1, tooLong, 1, 1), must(b.Get(background, tooLong)))
	require.NoError(t, b.Remove(background, tooLong))
	require.Empty(t, collect(t, b))
}
