// Package redispatterns is the root of a module with four Redis patterns. Each is a
// package of its own, and an application imports the ones it needs:
//
//   - [github.com/redispatterns/redispatterns/session] provides server-side HTTP sessions.
//   - [github.com/redispatterns/redispatterns/ratelimit] provides distributed rate limiting.
//   - [github.com/redispatterns/redispatterns/ranking] provides leaderboards.
//   - [github.com/redispatterns/redispatterns/lock] provides distributed locks and semaphores.
//
// This package defines the [Client] that all four use. [Connect] creates one from a URL, [Check]
// reports unsafe settings of client and server, and [Batch] lets concurrent calls share round
// trips. For tests and local runs, [github.com/redispatterns/redispatterns/memredis] provides a client
// that needs no server. Guides for common tasks are at
// https://github.com/redispatterns/redispatterns#documentation.
package redispatterns
