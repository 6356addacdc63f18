// Package redisstore counts events in Redis. It has every command and script of package ratelimit. The
// formats of keys and stored values are in limitfmt, which the CLI also uses.
//
// Each Algorithm answers one question: when do n events fit? If the request can wait that long, the
// algorithm counts the events for that time. Events that are counted for a later time are a reservation.
//
// # Files
//
// Each algorithm has a file here and its scripts in the folder lua. Each stored value is described beside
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
// A token bucket or sliding counter uses the same code whether it stands alone or is one of several rules;
// see lua/include/apply.lua. The most common requests to these three return early from a fast path in
// lua/fast, which saves about half of Redis's work. A script must give the same reply and leave the same
// state without its fast path; fast_test.go compares the two.
//
// # Invariants
//
//   - All times come from the clock of Redis. Where the client chooses a window, it estimates that clock.
//   - Every command passes the circuit breaker of its server, and ends within the store's timeout.
//   - A call that counts events is sent at most once, unless it is idempotent. Errors match
//     ErrUnavailable if nothing was counted, ErrNoReply if something may have been, and ErrUse for a
//     caller's mistake.
//   - A stored state has a tag that identifies its limit. A limit with another period or algorithm never
//     reads that state. It uses a sibling key in the same hash slot, or a sibling field in the hash of
//     rules. See lua/include/locate.lua.
//   - A value that no limiter has written is an error, and is not overwritten.
//   - Every key has a TTL. A denial restores a TTL that was lost.
//   - No decision waits for a migrating slot. Redis then refuses a script with two keys, so the client
//     tries them one at a time. Redis also refuses a key that the script has deleted, so a script deletes last.
//
// # Imports
//
// This is the only package below ratelimit that may import go-redis and internal/script. Of the other
// packages below ratelimit, it may import meter and quota.
package redisstore
