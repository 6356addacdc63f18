package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Sessions of data format 1 are read in place, and become format 2 at their first renewal. Their
// fieldTimes has only the time of creation, in milliseconds, and their index has another key.
const (
	format1End  = "_x" // the end of the lifetime in milliseconds; absent if there is none
	format1Seen = "_s" // the last use in milliseconds; present once the lifetime bounds the TTL
)

func (r record) isFormat1() bool {
	created := r.hash[fieldTimes]
	return created != "" && !strings.Contains(created, " ")
}

// format1Times returns the times of a session. Its idle timeout was not stored, so it takes the reader's.
func format1Times(hash map[string]string, idle time.Duration) times {
	created := time.UnixMilli(number(hash[fieldTimes]))
	// Until the lifetime bounds the TTL, sinceRenewal needs no exact time of renewal.
	t := times{created: created, idle: idle, lifetime: longest, renewed: created}
	if end, ok := hash[format1End]; ok {
		t.lifetime = time.UnixMilli(number(end)).Sub(created)
	}
	if seen, ok := hash[format1Seen]; ok {
		t.renewed = time.UnixMilli(number(seen))
	}
	return t
}

// format1Fields returns the fields that a renewal makes obsolete.
func (r record) format1Fields() []string {
	if !r.isFormat1() {
		return nil
	}
	return []string{format1End, format1Seen}
}

// format1Now returns the time of the server that has a session. In format 2 it follows from the TTL.
func (d *db) format1Now(ctx context.Context, id string) (time.Time, error) {
	return rediscall.Repeat(ctx, d.Client, d.key(id), func(ctx context.Context) (time.Time, error) {
		now := eval(ctx, nowSource, d.key(id))
		err := d.Process(ctx, now)
		return time.UnixMicro(now.Val()), err
	})
}

func (d *db) format1IndexKey(user string) string { return d.prefix + "user:" + user }

// withFormat1Index sends cmds and old, a command for the index of format 1, in one round trip. Format 2
// does not reserve that key. If it has another type or is forbidden, it is no index and counts as empty.
func (d *db) withFormat1Index(ctx context.Context, old redis.Cmder, cmds ...redis.Cmder) error {
	err := d.Pipelined(ctx, append(slices.Clip(cmds), old)...)
	if !redis.HasErrorPrefix(old.Err(), "WRONGTYPE") && !redis.HasErrorPrefix(old.Err(), "NOPERM") {
		return err
	}
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil {
			return err
		}
	}
	return nil
}

// readIndexes returns the IDs in a user's indexes of both formats. It sends also in the same round trip.
func (d *db) readIndexes(ctx context.Context, user string, also ...redis.Cmder) ([]string, error) {
	current := redis.NewStringSliceCmd(ctx, "zrange", d.indexKey(user), 0, -1)
	old := redis.NewStringSliceCmd(ctx, "zrange", d.format1IndexKey(user), 0, -1)
	if err := d.withFormat1Index(ctx, old, append([]redis.Cmder{current}, also...)...); err != nil {
		return nil, err
	}
	ids := current.Val()
	if len(old.Val()) > 0 {
		ids = append(ids, old.Val()...)
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !isID(id) }), nil
}
