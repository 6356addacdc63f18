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

func TestReplayAfterClear(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name, at := s.Client(t), redistest.ID(), s.MidHour(t)
		b, w := newBoard(t, c, nil), newWindows(t, c, name, everyWindow, nil)
		for _, points := range []float64{100, 10, 1} {
			for range 2 {
				require.Equal(t, points, must(b.IncrementOnce(background, "ann", points, "match")).Score)
				require.Equal(t, []ranking.Entry{entry(1, "ann", points)}, collect(t, b))
				require.NoError(t, b.Replace(background, b.All(background)), "it keeps the records")

				updates := must(w.IncrementOnce(background, at, "ann", points, "match"))
				for period, want := range map[ranking.Period]float64{ranking.Daily: points, ranking.Weekly: 100, ranking.AllTime: points} {
					require.Equal(t, want, updates[period].Score, period)
					require.Equal(t, []ranking.Entry{entry(1, "ann", want)}, collect(t, w.Board(period)), period)
				}
			}
			for _, cleared := range []*ranking.Leaderboard{b, w.Board(ranking.Daily), newBoardNamed(t, c, name, nil)} {
				require.NoError(t, cleared.Clear(background))
			}
		}
	})
}

// The previous release writes no stamp. What it has counted since a Clear must not count again.
func TestRecordWithoutStamp(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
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
