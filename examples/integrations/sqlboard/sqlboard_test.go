package sqlboard

import (
	"database/sql"
	"path/filepath"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver"
	_ "github.com/ncruces/go-sqlite3/embed"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestRebuild(t *testing.T) {
	db, err := sql.Open("sqlite3", filepath.Join(t.TempDir(), "game.db"))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(`CREATE TABLE results (player TEXT, points INTEGER, played_at INTEGER);
		INSERT INTO results VALUES ('bob', 2, 1), ('ann', 5, 2), ('bob', 3, 3)`)
	require.NoError(t, err)
	board, err := ranking.New(redistest.Mini(t).Client(t), "game", &ranking.Options{Ties: ranking.EarliestFirst})
	require.NoError(t, err)
	require.NoError(t, Rebuild(t.Context(), db, board))

	_, err = db.Exec(`INSERT INTO results VALUES ('cy', 9, 4), (NULL, 1, 5)`)
	require.NoError(t, err)
	require.ErrorContains(t, Rebuild(t.Context(), db, board), "NULL")
	top, err := board.Top(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, []ranking.Entry{{Rank: 1, Member: "ann", Score: 5}, {Rank: 2, Member: "bob", Score: 5}}, top)
}
