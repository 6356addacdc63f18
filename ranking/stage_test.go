package ranking_test

import (
	"testing"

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
