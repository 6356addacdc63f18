// Package redisstore counts events in Redis. It owns every command and script of package ratelimit, and
// with limitfmt, which the operator's command shares, every key and stored value.
//
// Each Algorithm answers one question: when do n events fit? It counts them for that time if the request
// can wait so long. Events that are counted for a later time are a reservation.
//
// # Files
//
// Each algorithm has a file here and its scripts in the folder lua. A stored value is taken apart beside
// the code that writes it:
//
//	fixed window     fixedwindow.go
//	sliding window   lua/include/log.lua
//	sliding counter  lua/include/counter.lua
//	token bucket     lua/include/gcra.lua
//	anchored window  lua/anchoredwindow.lua
//	rules            lua/rules.lua, lua/include/fixedrule.lua
//	block            lua/block.lua
//
// A single bucket or counter and its twin in a hash of rules share their code, through
// lua/include/apply.lua. The usual request to any of the three ends earlier, in a fast path in lua/fast,
// which saves about half of Redis's work. A script must give the same reply and leave the same state
// without its fast path; fast_test.go compares the two.
//
// # Invariants
//
//   - Redis keeps the time. Where the client chooses a window, it follows the clock of Redis.
//   - Every command passes the circuit breaker of its server, and ends within the store's timeout.
//   - A call that counts is sent at most once, unless a repetition changes nothing. Errors match
//     ErrUnavailable if nothing was counted, ErrNoReply if something may have been, and ErrUse for a
//     caller's mistake.
//   - A state has a tag of its limit, in digits that code without tags tolerates. A limit with another
//     period or algorithm never reads it, but uses a sibling key in the same hash slot, or a sibling field
//     of the rules' hash. See lua/include/locate.lua.
//   - A value that no limiter has written is an error, and is not overwritten.
//   - Every key has a TTL. A denial restores one that was lost.
//   - No decision waits for a moving slot. Redis then refuses a script with two keys, so the client visits
//     them one at a time. Redis also refuses a key that the script has deleted, so a script deletes last.
//
// # Imports
//
// It is the only package below ratelimit that may import go-redis and internal/script. Of the others it
// may import meter and quota.
package redisstore
