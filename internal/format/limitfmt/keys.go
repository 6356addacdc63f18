// Package limitfmt knows the names and values under which rate limits are stored. The limiters write
// with it, and the command reads with it, so that the two cannot drift apart.
//
// What it returns is stored data: every release must find the keys and understand the tags of the
// others. The package sends no command, and imports only rediskey from this module.
package limitfmt

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
)

// maxKey is how long a key can be before it is shortened. Keys can come from clients, and both Redis
// and the limiter's process remember them.
const maxKey = 256

// StoredKey returns a caller's key, which is not empty, as it follows the prefix in Redis. One that is
// too long, or that could name a companion of another key, ends in its hash. It is then longer than
// any other.
func StoredKey(prefix, key string) string {
	const kept = maxKey - 2*sha256.Size
	switch {
	case key[0] == '~' && strings.Contains(key[1:], prefix):
		return fmt.Sprintf("%s#%x", strings.Repeat("~", kept), sha256.Sum256([]byte(key)))
	case len(key) > maxKey:
		return fmt.Sprintf("%s#%x", key[:kept], sha256.Sum256([]byte(key)))
	}
	return key
}

// These are the kinds of companion keys, as rediskey.Companion takes them.
const (
	BlockKind    = "block"    // The key holds the end of a block.
	ReservedKind = "reserved" // The key marks a fixed window behind which waiters have reserved.
	RulesKind    = "rules"    // The key is the sibling of a hash of rules.
)

// SiblingKind returns the kind of the companion that a limit uses if another period or algorithm has
// its main key. For the algorithm "bucket" and a minute, that is "bucket1m0s".
func SiblingKind(algorithm string, per time.Duration) string {
	return algorithm + per.Truncate(time.Microsecond).String()
}
