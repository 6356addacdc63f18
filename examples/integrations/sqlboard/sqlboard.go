// Package sqlboard rebuilds a leaderboard from an SQL database.
package sqlboard

import (
	"context"
	"database/sql"

	"github.com/redispatterns/redispatterns/ranking"
)

// Rebuild replaces the content of board with the sums of the table results.
func Rebuild(ctx context.Context, db *sql.DB, board *ranking.Leaderboard) error {
	rows, err := db.QueryContext(ctx, `SELECT player, SUM(points) FROM results GROUP BY player ORDER BY MAX(played_at)`)
	if err != nil {
		return err
	}
	defer rows.Close()
	return board.Replace(ctx, func(yield func(ranking.Entry, error) bool) {
		for rows.Next() {
			var entry ranking.Entry
			err := rows.Scan(&entry.Member, &entry.Score)
			if !yield(entry, err) {
				return
			}
		}
		if err := rows.Err(); err != nil { // otherwise a broken query would shorten the board
			yield(ranking.Entry{}, err)
		}
	})
}
