// Package sqlboard rebuilds a leaderboard from an SQL database.
package sqlboard

import (
	"context"
	"database/sql"

	"github.com/redispatterns/redispatterns/ranking"
)

// Rebuild replaces the content of board with the sums of the table results. Scores that are written to the
// board meanwhile are lost: stop the writers first, or call CatchUp afterwards.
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

// CatchUp sets the sums of the players who have played at or after since. Pass a time before Rebuild
// began, with a margin for results that are saved late.
//
// The writers must be stopped and their queue drained, or an increment could be lost or count twice. That
// pause is short, because CatchUp writes few players. After an error, call it again.
func CatchUp(ctx context.Context, db *sql.DB, board *ranking.Leaderboard, since int64) error {
	rows, err := db.QueryContext(ctx, `SELECT player, SUM(points) FROM results
		WHERE player IN (SELECT player FROM results WHERE played_at >= ?) GROUP BY player ORDER BY MAX(played_at)`, since)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var player string
		var points float64
		if err := rows.Scan(&player, &points); err != nil {
			return err
		}
		if _, err := board.Set(ctx, player, points); err != nil {
			return err
		}
	}
	return rows.Err()
}
