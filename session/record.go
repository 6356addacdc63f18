package session

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// A record is a session as Redis has it. Package sessionfmt shows the stored form.
type record struct {
	id    string
	hash  map[string]string
	left  time.Duration // negative if the key has no TTL
	owner owner
	sessionfmt.Times
}

// newRecord returns the record for the replies to readCommands.
func (d *db) newRecord(id string, left *redis.IntCmd, hash *redis.MapStringStringCmd) record {
	r := record{id: id, hash: hash.Val(), left: milliseconds(left.Val()), Times: sessionfmt.TimesOf(hash.Val(), d.idle)}
	r.owner = d.schema.ownerOf(r)
	return r
}

// exists reports whether the key has a session.
func (r record) exists() bool { return sessionfmt.IsSession(r.hash) }

func (r record) isFormat1() bool { return sessionfmt.IsFormat1(r.hash) }

// sinceRenewal returns how long ago the session was last renewed. It had its idle timeout left
// then, or the rest of its lifetime.
func (r record) sinceRenewal() time.Duration {
	if r.left < 0 {
		return r.Idle // another program has removed the TTL
	}
	return min(r.Idle, r.Created.Add(r.Lifetime).Sub(r.Renewed)) - r.left
}

// now returns the time at which the session was read, by the clock of Redis.
func (r record) now() time.Time { return r.Renewed.Add(r.sinceRenewal()) }

// isUnsettled reports whether a renewal has yet to confirm the session's place in its user's index.
func (r record) isUnsettled() bool {
	return r.owner.user != "" && r.owner.user != r.hash[sessionfmt.FieldUser]
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
