package ranking_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// The previous release writes no stamp. What it has counted since a Clear must not count again.
func TestRecordWithoutStamp(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
	s.OnlyOurs(t)
	for _, c := range []*redis.Client{s.Client(t), restricted(t, s, oldACL...)} {
		name := redistest.ID()
		b := newBoardNamed(t, c, name, nil)
		require.NoError(t, failure(b.IncrementOnce(background, "ann", 10, "before")))
		require.NoError(t, b.Clear(background))
		cleared := s.Now(t)
		redistest.Eventually(t, func() bool { return s.Now(t).Sub(cleared) > 3*time.Millisecond }, "time passes")
		require.NoError(t, failure(b.IncrementOnce(background, "ann", 1, "after")))
		stamp := keysOf(t, c, name+"*:stamp")[0]
		require.NoError(t, c.Del(background, stamp).Err())
		record := strings.TrimSuffix(stamp, ":stamp")
		require.NoError(t, c.PExpire(background, record, 24*time.Hour+time.Minute).Err(), "as if written a minute later")
		for _, operation := range []string{"after", "before", "after", "before"} {
			require.NoError(t, failure(b.IncrementOnce(background, "ann", 10, operation)))
		}
		require.Equal(t, []ranking.Entry{entry(1, "ann", 11)}, collect(t, b))
	}
}

func TestOperationsOfFormat1(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name, at := s.Client(t), redistest.ID(), s.MidHour(t)
		b, w := newBoardNamed(t, c, name, &opts), newWindows(t, c, name, everyWindow, &opts)
		require.NoError(t, failure(w.Set(background, at, "ann", 20)))
		want := ranking.Update{Standing: standing(1, "ann", 20, 1), Previous: entry(1, "ann", 20)}
		for _, op := range []string{"0", "1"} {
			require.NoError(t, c.HSet(background, "ranking:~firstonce:{ranking:"+name+"}:"+op, op, "").Err())
			require.Zero(t, must(b.IncrementOnce(background, "removed", 10, op)).Rank)
			require.Equal(t, want, must(b.IncrementOnce(background, "ann", 10, op)))
			require.Equal(t, want, must(w.Board(ranking.Daily).IncrementOnce(background, "ann", 10, op)))
			require.Equal(t, want, must(w.IncrementOnce(background, at, "ann", 10, op))[ranking.Weekly])
		}
		require.EqualValues(t, 30, must(b.IncrementOnce(background, "ann", 10, "new")).Score)
		require.NoError(t, b.Clear(background))
		for range 2 {
			require.EqualValues(t, 10, must(b.IncrementOnce(background, "ann", 10, "0")).Score)
		}
	})
}

func TestHourAtTheTurnOfTheYear(t *testing.T) {
	t.Parallel()
	s, turn := redistest.Mini(t), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	s.Mini.SetTime(turn)
	c, adelaide := s.Client(t), ruleZone("ACST-9:30ACDT,M10.1.0,M4.1.0/3")
	w := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Hourly, Location: adelaide}}, nil)
	require.NoError(t, failure(w.Increment(background, turn.Add(-time.Minute), "ann", 1)))
	require.EqualValues(t, 2, must(w.Increment(background, turn, "ann", 1))[ranking.Hourly].Score, "it is one window")

	// The previous release splits it.
	require.NoError(t, c.ZAdd(background, "ranking:~hourly:{ranking:game}:2027-01-01T00:00", redis.Z{Member: "bob", Score: 7}).Err())
	require.Equal(t, []ranking.Entry{entry(1, "ann", 2)}, collect(t, w.BoardBefore(ranking.Hourly, turn)))
	require.Equal(t, []ranking.Entry{entry(1, "bob", 7)}, collect(t, w.BoardBefore(ranking.Hourly, turn.Add(time.Hour))))
	require.NoError(t, w.Remove(background, "ann", "bob"))
	require.Empty(t, s.Mini.Keys())
}
