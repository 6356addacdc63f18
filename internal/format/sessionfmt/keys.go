// Package sessionfmt defines how sessions are stored, for package session and for the operator's
// command. With the default prefix, user 42 has these keys:
//
//	session:DZDSUNNDERAXRXIWYPBD             Hash: a session; see [FieldVersion]
//	session:~user:42                         Sorted Set: the index; see [IndexKey]
//	session:~revoked:{session:~user:42}      Hash: the revocation record; see [RevocationKey]
//	session:user:42                          Sorted Set: the index of format 1
//
// Two releases share this data during a deployment and after a rollback. So no name or value here ever
// changes its meaning, and new state goes into a new field.
//
// The package sends no commands. It may import only rediskey.
package sessionfmt

import (
	"strings"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// DefaultPrefix precedes the keys of a Store without Options.Prefix.
const DefaultPrefix = "session:"

// IDLen is the length of an ID. Its 100 random bits tell sessions apart.
const IDLen = 20

// IsID reports whether s has the form of a session's ID.
func IsID(s string) bool { return IsRandomText(s, IDLen) }

// IsRandomText reports whether s consists of n letters and digits that rand.Text uses.
func IsRandomText(s string, n int) bool {
	if len(s) != n {
		return false
	}
	for _, c := range []byte(s) {
		if !('A' <= c && c <= 'Z' || '2' <= c && c <= '7') {
			return false
		}
	}
	return true
}

// IDOf returns the ID in the key of a session. It reports false for every other key, also for the
// sessions of a Store with a longer prefix.
func IDOf(key, prefix string) (id string, ok bool) {
	id, ok = strings.CutPrefix(key, prefix)
	return id, ok && IsID(id)
}

// IDPattern is a glob pattern that matches every ID.
var IDPattern = strings.Repeat("?", IDLen)

const (
	indexName        = "~user:" // no session has this name, because IDs have no ~
	format1IndexName = "user:"
)

// IndexKey returns the key of a user's index. Its members are IDs of sessions, and each score is the
// time in milliseconds at which the entry expires:
//
//	DZDSUNNDERAXRXIWYPBD  1798232571106
//
// The index can be on another server than the sessions, so it is never exactly up to date. A reader
// ignores entries whose session has ended or belongs to another user.
func IndexKey(prefix, user string) string { return prefix + indexName + user }

// Format1IndexKey returns the key of a user's index in data format 1, which is only read and emptied.
// Format 2 does not reserve the key, so it may belong to the application.
func Format1IndexKey(prefix, user string) string { return prefix + format1IndexName + user }

// RevocationKey returns the key of a user's revocation record, which is in the slot of the index. A
// session is revoked if it got its user at or before its cutoff, in microseconds:
//
//	all                   1798228911106822  the cutoff of the last EndAll
//	DZDSUNNDERAXRXIWYPBD  0                 a session that EndAll spared keeps its earlier cutoff
func RevocationKey(prefix, user string) string {
	return rediskey.Companion(prefix, "revoked", indexName+user)
}

// FieldAll is the field of a revocation record that holds the default cutoff.
const FieldAll = "all"

// A Kind says what a key is for.
type Kind int

// The kinds of keys.
const (
	Foreign      Kind = iota // not a key of package session
	Session                  // one session
	UserRecord               // an index or a revocation record
	Format1Index             // an index of format 1, or an application's key with such a name
)

// KindOf classifies a key by its name. It also recognizes the keys of Stores whose prefixes begin with
// prefix, such as "session:visitor:".
func KindOf(key, prefix string) Kind {
	name, ok := strings.CutPrefix(key, prefix)
	switch {
	case !ok:
		return Foreign
	case strings.Contains(name, indexName):
		return UserRecord
	case strings.HasPrefix(name, format1IndexName):
		return Format1Index
	case len(name) >= IDLen && IsID(name[len(name)-IDLen:]):
		return Session
	}
	return Foreign
}
