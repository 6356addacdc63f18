package ranking_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// A step whose reply was lost is sent again. That holds for the swap too.
func TestRepeatedSteps(t *testing.T) {
	t.Parallel()
	s, scores := redistest.Real(t), players(2100, third)
	c, direct := s.Client(t), s.Client(t)
	c.AddHook(afterTrip(func(cmd redis.Cmder) { require.NoError(t, direct.Process(background, cmd)) }))
	source, target := newBoard(t, c, nil), newBoard(t, c, nil)
	require.NoError(t, source.Replace(background, entriesOf(scores...)))
	require.NoError(t, target.Merge(background, ranking.Max, times(atomicMerge/len(scores)+1, source)...))
	require.Equal(t, modelOf(ranking.Options{}, scores...).entries(), collect(t, target))
}

// failReplace stages one chunk, calls interrupt and then fails.
func failReplace(ctx context.Context, t *testing.T, b *ranking.Leaderboard, interrupt func()) {
	t.Helper()
	broken := errors.New("no rows")
	require.ErrorIs(t, b.Replace(ctx, func(yield func(ranking.Entry, error) bool) {
		entriesOf(players(1001, third)...)(yield)
		interrupt()
		yield(ranking.Entry{}, broken)
	}), broken)
}

func TestDiscardOutlastsAShortOutage(t *testing.T) {
	t.Parallel()
	for _, outage := range redistest.Outages {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			network := s.Network(t)
			b := newBoard(t, network.Client(t, redistest.ObeyContext), nil)
			failReplace(background, t, b, func() { network.Interrupt(outage, 2*time.Second) })
			require.Empty(t, s.Mini.Keys(), outage)
		})
	}
}

func TestDiscardGivesUpAndLogs(t *testing.T) {
	for isCanceled, patience := range map[bool]time.Duration{false: 5 * time.Second, true: time.Second} {
		ranking.ResetLog()
		logged := redistest.CaptureLog(t)
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			network, began := s.Network(t), time.Now()
			b := newBoardNamed(t, network.Client(t, redistest.ObeyContext), "game", nil)
			ctx, cancel := context.WithCancel(background)
			defer cancel()
			failReplace(ctx, t, b, func() {
				if network.Begin(redistest.Loading); isCanceled {
					cancel()
				}
			})
			require.Equal(t, patience, time.Since(began))
			requireOthersExpire(t, s.Client(t), "game")
		})
		require.Len(t, logged.Lines(), 1)
		require.Regexp(t, `WARN.*temporary keys may stay for an hour.* board=game err=`, logged.Lines()[0])
	}
}
