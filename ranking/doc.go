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
// Ranks start at 1, and [Ties] selects ordinal, competition or dense ranking. [NewWindows] keeps
// hourly, daily, weekly, monthly and all-time boards. [Leaderboard.IncrementOnce] takes an idempotency
// key, for events that may be delivered twice.
//
// Scores are float64. Sums of fractions drift (0.1 + 0.2 is not 0.3), so count in whole numbers,
// such as cents. They are exact up to 2^53.
//
// The guide has a recipe for each common task:
// https://github.com/redispatterns/redispatterns/blob/main/docs/leaderboards.md
//
// # Large boards
//
// Calls on many members work in chunks, so that no command blocks Redis for more than about 50 ms. They
// stop when their context is done. The table shows how concurrent writes affect them:
//
//	Call                         Atomic up to    Beyond that
//	Top, Range, Around, Between  1000 rows       a member whose score changes can be missing
//	All                          500 rows        such a member can be missing or appear twice
//	GetMany, SetMany, Remove     1000 members    each chunk is atomic
//	Merge                        20 000 members  see Merge; the limit is 8000 with Dense
//
// If Replace, Merge or Clear runs between two chunks, All returns an error and other reads start over.
//
// [Dense] ranks come from an index of distinct scores. The first Dense write to a board builds the index,
// and returns when it is complete. Until then, a Dense read with more than 1000 members ahead counts them
// in chunks, so concurrent writes can make its rank inexact.
//
// Three things can block Redis for seconds per million members:
//   - a Merge whose target is also a source;
//   - a Merge by a user whose ACL denies ZSCAN, ZMSCORE or PERSIST;
//   - the expiry of a board, unless the server has "lazyfree-lazy-expire yes".
package ranking
