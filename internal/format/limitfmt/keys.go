// Package limitfmt defines the keys and values in which rate limits are stored. The limiters write with
// it and the CLI reads with it, so the two cannot drift apart.
//
// These formats must not change, because every release has to find the keys and understand the tags of
// the others. The package sends no command, and imports only rediskey from this module.
package limitfmt

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// DefaultPrefix returns what precedes the keys of the limiter with the given name, unless it has
// Options.Prefix.
func DefaultPrefix(namespace, name string) string { return namespace + "ratelimit:" + name + ":" }

// maxKey is the length above which a key is shortened. Keys can come from clients, and use memory both in
// Redis and in the limiter's process.
const maxKey = 256

// StoredKey returns a caller's key, which must not be empty, in the form that follows the prefix in Redis.
// Most keys are unchanged. A key that is too long, or that could name a companion of another key, is
// replaced by one that ends in its hash. The replacement is longer than maxKey, so it cannot collide with
// an unchanged key.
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
	BlockKind    = "block"    // the end of a block
	ReservedKind = "reserved" // the marker of a fixed window behind which waiters have reserved
	RulesKind    = "rules"    // the sibling of a hash of rules
)

// SiblingKind returns the kind of the companion that a limit uses if another period or algorithm has
// its main key. For the algorithm "bucket" and a minute, that is "bucket1m0s".
func SiblingKind(algorithm string, per time.Duration) string {
	return algorithm + per.Truncate(time.Microsecond).String()
}

// IsSibling reports whether redisKey is a sibling of the stored key.
func IsSibling(redisKey, prefix, stored string) bool {
	kind, _, _ := strings.Cut(strings.TrimPrefix(redisKey, prefix+"~"), ":")
	return (kind == RulesKind || siblingKind().MatchString(kind)) && redisKey == rediskey.Companion(prefix, kind, stored)
}

// WindowLabel returns the label, such as "2026-08-09T12:00", if redisKey is named like the counter of a
// fixed window of the stored key. A caller's key can look the same, so check that the value is a count.
func WindowLabel(redisKey, prefix, stored string) (label string, ok bool) {
	label, ok = strings.CutPrefix(redisKey, prefix+stored+":")
	return label, ok && windowLabel().MatchString(label)
}

const duration = `(?:[\d.]+(?:h|m|s|ms|µs|ns))+`

// The patterns are compiled at their first use, because no limiter needs them.
var (
	siblingKind = lazyRegexp(`^[a-z]+` + duration + `$`)

	// windowLabel matches the labels of quota.WindowAt: a start in UTC with an optional length, or a day,
	// week or month with an optional offset and anchor.
	windowLabel = lazyRegexp(`^\d{4}-(?:` +
		`\d\d-\d\d(?:T\d\d(?::\d\d){0,2}(?:\.\d{6})?)?(?:/` + duration + `)?|` +
		`(?:\d\d-\d\d|W\d\d|\d\d)(?:[+-]\d\d:\d\d)?(?:@\d+T\d{6})?)$`)
)

func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
