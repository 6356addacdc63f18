package session

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// A record is a session as stored in Redis. Package sessionfmt shows the stored form.
type record struct {
	id    string
	hash  map[string]string
	ttl   time.Duration // the TTL of the key; negative if it has none
	owner owner
	sessionfmt.Times
}

// newRecord returns the record for the replies to readCommands.
func (d *db) newRecord(id string, ttl *redis.IntCmd, hash *redis.MapStringStringCmd) record {
	r := record{id: id, hash: hash.Val(), ttl: milliseconds(ttl.Val()), Times: sessionfmt.TimesOf(hash.Val(), d.idle)}
	r.owner = d.schema.ownerOf(r)
	return r
}

// exists reports whether the key has a session.
func (r record) exists() bool { return sessionfmt.IsSession(r.hash) }

func (r record) isFormat1() bool { return sessionfmt.IsFormat1(r.hash) }

// sinceRenewal returns how long ago the session was last renewed. A renewal sets the TTL to the idle
// timeout or the rest of the lifetime, whichever is less.
func (r record) sinceRenewal() time.Duration {
	if r.ttl < 0 {
		return r.Idle // another program has removed the TTL
	}
	return min(r.Idle, r.Created.Add(r.Lifetime).Sub(r.Renewed)) - r.ttl
}

// now returns the time at which the session was read, by the clock of Redis.
func (r record) now() time.Time { return r.Renewed.Add(r.sinceRenewal()) }

// needsIndexing reports whether the user's index may lack the session, so that the next load must add it.
func (r record) needsIndexing() bool {
	return r.owner.user != "" && r.owner.user != r.hash[sessionfmt.FieldUser]
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
