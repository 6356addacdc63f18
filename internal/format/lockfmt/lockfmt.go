// Package lockfmt names the keys of package lock and reads their values. The redispatterns CLI uses it
// too, so that both agree on the format.
//
// Everything here is stored data, which other releases read and write beside this one: it must not
// change. All keys of one lock are in one slot, and every key has a TTL. The package sends no
// commands, and may import only rediskey.
//
// The lock "order:1" has these keys with the default prefix:
//
//	lock:order:1                   0f8fad5b-d9cb-469f-a165-70867728950e
//	                               └── Locker's ID ─┘└──── random ────┘
//	lock:~label:0f8fad5b-d9cb-469f web-3:4711
//	lock:~fence:{lock:order:1}     1798203224192145, a time in microseconds
//	lock:~queue:{lock:order:1}     a sorted set of the waiters' tokens, scored 1, 2, 3 on arrival
//	lock:~waiters:{lock:order:1}   a hash of what each of them asked for; see lock/lua/poll.lua
//
// The value of a shared lock is Readers or Permits in place of a token, and it has one more key:
//
//	lock:~holders:{lock:order:1}   a sorted set of tokens, scored by their expiry in milliseconds
//
// A Once is a lock whose value becomes Done when the work has succeeded:
//
//	lock:~once:report:2026-08-09                 done
//	           └name┘ └── ID ──┘
//	lock:~result:{lock:~once:report:2026-08-09}  see outcome in lock/result.go
package lockfmt

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// DefaultPrefix precedes every key unless the options say otherwise.
const DefaultPrefix = "lock:"

// The values of a lock's key that are not tokens.
const (
	Readers = "readers"
	Permits = "permits"
	Done    = "done"
)

// The kinds of companion keys.
const (
	Queue   = "queue"
	Waiters = "waiters"
	Holders = "holders"
	Fence   = "fence"
	Result  = "result"
)

// Companion returns the companion key of the given kind of the lock prefix + name.
func Companion(prefix, kind, name string) string {
	if prefix != "" {
		return rediskey.Companion(prefix, kind, name)
	}
	before, after := rediskey.Tag(name)
	if before == "" {
		before = ":" // Otherwise the names "a" and "{a}" would share their companions.
	}
	return "~" + kind + ":" + before + name + after
}

// OncePrefix follows the prefix in the key of a Once. No mutex has such a key, because names do not
// begin with ~.
const OncePrefix = "~once:"

// ParseOnce splits the key of a Once, without its prefix, into name and ID. For other keys, ok is false.
// The name of a Once has no colon, but an ID may.
func ParseOnce(unprefixed string) (name, id string, ok bool) {
	work, isOnce := strings.CutPrefix(unprefixed, OncePrefix)
	name, id, _ = strings.Cut(work, ":")
	return name, id, isOnce && name != "" && id != ""
}

const (
	tokenLen = 36 // A token is a UUID.

	// LockerIDLen is how many characters of a token identify the Locker that made it. The scripts call
	// it locker_id_len.
	LockerIDLen = 18
)

// LockerID returns the ID of the Locker that made a token. It reports false for a value of another
// form, such as the token of another library.
func LockerID(token string) (string, bool) {
	if len(token) != tokenLen || token[LockerIDLen] != '-' {
		return "", false
	}
	return token[:LockerIDLen], true
}

// LabelKey returns the key of a Locker's label. It is not a companion: one key serves all locks of the
// Locker, so it may be on another server.
func LabelKey(prefix, lockerID string) string { return prefix + "~label:" + lockerID }

// LeaseID returns a name for the lease with the given token that does not reveal the token.
func LeaseID(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:6])
}
