package sqlboard

import (
	"database/sql"
	"path/filepath"
	"sync"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver"
	_ "github.com/ncruces/go-sqlite3/embed"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func newResults(t *testing.T) *sql.DB {
	db, err := sql.Open("sqlite3", filepath.Join(t.TempDir(), "game.db"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(`CREATE TABLE results (player TEXT, points INTEGER, played_at INTEGER);
		INSERT INTO results VALUES ('bob', 2, 1), ('ann', 5, 2), ('bob', 3, 3)`)
	require.NoError(t, err)
	return db
}

func TestRebuild(t *testing.T) {
	db := newResults(t)
	board, err := ranking.New(redistest.Mini(t).Client(t), "game", &ranking.Options{Ties: ranking.EarliestFirst})
	require.NoError(t, err)
	var servers sync.WaitGroup
	for range 2 {
		servers.Go(func() { assert.NoError(t, Rebuild(t.Context(), db, board)) })
	}
	servers.Wait()

	_, err = db.Exec(`INSERT INTO results VALUES ('cy', 9, 4), (NULL, 1, 5)`)
	require.NoError(t, err)
	require.ErrorContains(t, Rebuild(t.Context(), db, board), "NULL")
	top, err := board.Top(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, []ranking.Entry{{Rank: 1, Member: "ann", Score: 5}, {Rank: 2, Member: "bob", Score: 5}}, top)
}

// A match ends after the query and before the swap.
func TestCatchUpRestoresScoresOfTheRebuild(t *testing.T) {
	db, s, ctx := newResults(t), redistest.Mini(t), t.Context()
	open := redistest.Must[*ranking.Leaderboard](t)
	board, rebuilding := open(ranking.New(s.Client(t), "game", nil)), s.Client(t)
	play := sync.OnceFunc(func() {
		redistest.Must[sql.Result](t)(db.Exec(`INSERT INTO results VALUES ('bob', 4, 10)`))
		redistest.Must[ranking.Update](t)(board.IncrementOnce(ctx, "bob", 4, "match:10"))
	})
	rebuilding.AddHook(redistest.Around(func(_ []redis.Cmder, send func() error) error { play(); return send() }))
	require.NoError(t, Rebuild(ctx, db, open(ranking.New(rebuilding, "game", nil))))
	require.EqualValues(t, 5, redistest.Must[ranking.Standing](t)(board.Get(ctx, "bob")).Score, "the swap has lost the match")

	for range 2 {
		require.NoError(t, CatchUp(ctx, db, board, 10))
		redistest.Must[ranking.Update](t)(board.IncrementOnce(ctx, "bob", 4, "match:10")) // delivered again
		require.Equal(t, []ranking.Entry{{Rank: 1, Member: "bob", Score: 9}, {Rank: 2, Member: "ann", Score: 5}},
			redistest.Must[[]ranking.Entry](t)(board.Top(ctx, 10)))
	}
}
