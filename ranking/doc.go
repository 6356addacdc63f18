// Package ranking provides leaderboards on Redis sorted sets. Writing a score is one atomic round trip
// that returns the member's new rank.
//
//	board, err := ranking.New(client, "game", nil)
//	...
//	update, err := board.Increment(ctx, "player:alice", 100)
//	...
//	fmt.Printf("number %d of %d\n", update.Rank, update.Total)
//	if places := update.Climbed(); places > 0 {
//		fmt.Printf("you climbed %d places\n", places)
//	}
//
// Ranks begin with 1, and [Ties] selects ordinal, competition or dense ranking. [NewWindows] keeps
// hourly, daily, weekly, monthly and all-time boards. [Leaderboard.IncrementOnce] takes an idempotency
// key, for events that may be delivered twice.
//
// Calls on up to 1000 members are atomic. Larger ones, such as [Leaderboard.Replace] and
// [Leaderboard.Merge], work in chunks so that they do not block Redis, and stop when their context is done.
//
// Scores are float64. Sums of fractions drift (0.1 + 0.2 is not 0.3), so count in whole numbers,
// such as cents. They are exact up to 2^53.
//
// The guide shows a program for each common task:
// https://github.com/redispatterns/redispatterns/blob/main/docs/leaderboards.md
package ranking
