package ranking_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestErrorsNameThePackageOnce(t *testing.T) {
	t.Parallel()
	b := newBoardNamed(t, redistest.Mini(t).Client(t), "game", nil)
	require.EqualError(t, failure(b.Get(background, "ann")), `ranking: get "ranking:game": member not found`)
	require.EqualError(t, b.SetMany(background, map[string]float64{"ann": math.NaN()}),
		`ranking: set many "ranking:game": invalid score: NaN (member "ann")`)
}

func TestKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name := s.Client(t), redistest.ID()
		require.NoError(t, c.Set(background, "ranking:"+name, "precious", time.Minute).Err())
		b := newBoardNamed(t, c, name, &opts)
		for _, op := range operationsOf(opts) {
			err := op.do(background, b)
			requireBroken(t, err, op.name)
			require.NotErrorIs(t, err, ranking.ErrNoReply, op.name)
			require.ErrorContains(t, err, fmt.Sprintf("%q", "ranking:"+name), op.name)
			require.ErrorContains(t, err, "WRONGTYPE", op.name)
		}
		require.Equal(t, "precious", c.Get(background, "ranking:"+name).Val())
	})
}
