package ranking_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// Each case is a sentence in the documentation of Merge. Its first round trip finds the sources large, and
// the second reads the first chunk.
func TestWhichRemovalsSurviveALargeMerge(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		afterTrip                       int
		fromSource, restarts, comesBack bool
	}{
		"before the first chunk":                  {afterTrip: 1, comesBack: true},
		"before the first chunk, from the source": {afterTrip: 1, fromSource: true},
		"after the first chunk":                   {afterTrip: 2},
		"before a restart":                        {afterTrip: 2, restarts: true, comesBack: true},
		"before a restart, from the source":       {afterTrip: 2, restarts: true, fromSource: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, name, dense := redistest.Real(t), redistest.ID(), &ranking.Options{Ties: ranking.Dense}
			c, scores := s.Client(t), players(2100, third)
			source, target := newBoardNamed(t, c, name+"source", nil), newBoardNamed(t, c, name, dense)
			require.NoError(t, source.Replace(background, entriesOf(scores...)))
			const removed = 100
			var cheaters []string
			for _, cheater := range scores[:removed] {
				cheaters = append(cheaters, cheater.member)
			}
			merging := interrupted(t, s, func(trip int) {
				if trip != tc.afterTrip {
					return
				}
				if tc.fromSource {
					require.NoError(t, source.Remove(background, cheaters...))
				}
				require.NoError(t, target.Remove(background, cheaters...))
				if tc.restarts {
					require.NoError(t, source.Replace(background, source.All(background)))
				}
			})
			sources := times(5, newBoardNamed(t, merging, name+"source", nil))
			require.NoError(t, newBoardNamed(t, merging, name, dense).Merge(background, ranking.Max, sources...))
			want := scores[removed:]
			if tc.comesBack {
				want = scores
			}
			require.Equal(t, modelOf(*dense, want...).entries(), collect(t, target))
		})
	}
}
