// Package sharded provides a leaderboard that is spread over several Redis keys, and so over the
// nodes of a Redis Cluster. Use it if one node cannot hold a board or handle its writes. Otherwise
// use package ranking, which has more features.
//
// Ranks are counted, not estimated. The shards are not read atomically, however, so concurrent
// writes can make a rank inexact.
package sharded
