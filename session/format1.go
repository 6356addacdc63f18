package session

import (
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// This file serves sessions and indexes of data format 1, which package sessionfmt describes.

// format1Fields returns the fields that a renewal makes obsolete.
func (r record) format1Fields() []string {
	if !r.isFormat1() {
		return nil
	}
	return []string{sessionfmt.Format1End, sessionfmt.Format1Seen}
}

// format1Now returns the time on the server that has a session. Format 2 derives that time from the TTL.
func (d *db) format1Now(ctx context.Context, id string) (time.Time, error) {
	return rediscall.Retry(ctx, d.Client, d.key(id), func(ctx context.Context) (time.Time, error) {
		now := eval(ctx, nowSource, d.key(id))
		err := d.Process(ctx, now)
		return time.UnixMicro(now.Val()), err
	})
}

func (d *db) format1IndexKey(user string) string { return sessionfmt.Format1IndexKey(d.prefix, user) }

// withFormat1Index sends cmds and old, a command for the index of format 1, in one round trip. Format 2
// does not reserve that key. If it has another type or is forbidden, it is treated as an empty index.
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

// readIndexes returns the IDs in a user's indexes of both formats. The extra commands go in the same round trip.
func (d *db) readIndexes(ctx context.Context, user string, extra ...redis.Cmder) ([]string, error) {
	current := redis.NewStringSliceCmd(ctx, "zrange", d.indexKey(user), 0, -1)
	old := redis.NewStringSliceCmd(ctx, "zrange", d.format1IndexKey(user), 0, -1)
	if err := d.withFormat1Index(ctx, old, append([]redis.Cmder{current}, extra...)...); err != nil {
		return nil, err
	}
	ids := current.Val()
	if len(old.Val()) > 0 {
		ids = append(ids, old.Val()...)
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !sessionfmt.IsID(id) }), nil
}
