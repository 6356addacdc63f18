package ranking_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// Remove reaches windows that its own options do not imply, whichever method has written them.
func TestRemoveReachesEveryWindow(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		const year = 365 * 24 * time.Hour
		c, name, at, hours := s.Client(t), redistest.ID(), s.Now(t), 5
		if s.IsReal() {
			redistest.Slow(t)
			hours = 1100 // more than a page of the index
		}
		windows := []ranking.Window{{Period: ranking.Hourly, Late: year, Keep: year}, {Period: ranking.AllTime}}
		w := newWindows(t, c, name, windows, &ranking.Options{Ties: ranking.Dense})
		for h := range hours {
			require.NoError(t, failure(w.Set(background, at.Add(-time.Duration(h)*time.Hour), "alice", 1)))
		}
		for i, op := range operations {
			b := w.BoardBefore(ranking.Hourly, at.AddDate(0, -3, -i))
			if op.name == "Merge" {
				require.NoError(t, b.Merge(background, ranking.Sum, w.Board(ranking.AllTime)))
			} else if op.writes && op.name != "IncrementOnce" {
				require.NoError(t, op.do(background, b))
			}
		}
		require.NoError(t, newWindows(t, c, name, []ranking.Window{{Period: ranking.Daily}}, nil).Remove(background, "alice", "bob"))
		require.Subset(t, []string{"ranking:~windows:{ranking:" + name + "}"}, keysOf(t, c, name))
	})
}
