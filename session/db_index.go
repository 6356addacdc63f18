package session

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// This file has the commands for a user's index and revocation record. The two share a hash slot, so
// one round trip reaches both. Each command still has one key: Redis refuses a script with a missing
// second key while its slot migrates.

func (d *db) indexKey(user string) string { return sessionfmt.IndexKey(d.prefix, user) }

func (d *db) revocationKey(user string) string { return sessionfmt.RevocationKey(d.prefix, user) }

// cutoffs are the times in a revocation record that concern one session, in microseconds. They are 0 if
// there is no record.
type cutoffs struct {
	all     int64 // the time of the last EndAll
	session int64 // the time of the last EndAll that made no exception for this session
}

func (d *db) cutoffsCommand(ctx context.Context, user, id string) *redis.SliceCmd {
	return redis.NewSliceCmd(ctx, "hmget", d.revocationKey(user), sessionfmt.FieldAll, id)
}

func parseCutoffs(cmd *redis.SliceCmd) (c cutoffs) {
	reply := cmd.Val()
	if len(reply) != 2 {
		return c
	}
	if all, ok := reply[0].(string); ok {
		c = cutoffs{sessionfmt.Number(all), sessionfmt.Number(all)}
	}
	if exception, ok := reply[1].(string); ok {
		c.session = sessionfmt.Number(exception)
	}
	return c
}

// next returns now, or a time after the last cutoff if the clock stands still or was set back.
func (c cutoffs) next(now int64) int64 { return max(now, c.all+1) }

func (d *db) cutoffs(ctx context.Context, user, id string) (cutoffs, error) {
	return rediscall.Retry(ctx, d.Client, d.indexKey(user), func(ctx context.Context) (cutoffs, error) {
		cmd := d.cutoffsCommand(ctx, user, id)
		err := d.Process(ctx, cmd)
		return parseCutoffs(cmd), err
	})
}

// An entryResult is the reply to an entryRequest.
type entryResult struct {
	sent        time.Time
	now         int64 // the time on the index's server, in microseconds
	count       int64 // an upper bound for the number of the user's sessions
	cutoffs     cutoffs
	ownerCutoff int64 // the session's cutoff under its previous owner
}

// ownedSince returns the time to record for a session that gets its user now.
func (e entryResult) ownedSince() int64 { return e.cutoffs.next(e.now) }

// An entryRequest asks for a session to be added to the index of a user, or kept there for longer.
type entryRequest struct {
	user         string
	session      record
	countFormat1 bool // whether the count in the reply includes the index of format 1
}

// changesOwner reports whether the session leaves a user whose cutoff must be checked too.
func (q entryRequest) changesOwner() bool {
	return q.session.owner.isMarked && q.session.owner.user != q.user
}

func (d *db) budgetFor(q entryRequest) *budget {
	if q.countFormat1 || q.changesOwner() {
		return d.crossSlot
	}
	return d.oneSlot
}

// addToIndex adds a session to a user's index.
func (d *db) addToIndex(ctx context.Context, user string, r record) (entryResult, error) {
	q := entryRequest{user: user, session: r, countFormat1: d.hasMaxPerUser}
	return rediscall.Retry(ctx, d.budgetFor(q).calls, d.indexKey(user), func(ctx context.Context) (entryResult, error) {
		return d.sendEntry(ctx, q)
	})
}

// refreshIndex is addToIndex as a step of a renewal.
func (d *db) refreshIndex(ctx context.Context, r record, maxWait time.Duration) (entryResult, error) {
	q := entryRequest{user: r.owner.user, session: r, countFormat1: d.hasMaxPerUser && r.needsIndexing()}
	return renewalStep(ctx, d.budgetFor(q), d.indexKey(q.user), maxWait, func(ctx context.Context) (entryResult, error) {
		return d.sendEntry(ctx, q)
	})
}

// sendEntry writes an index entry that outlives the session, and reads the revocation record.
func (d *db) sendEntry(ctx context.Context, q entryRequest) (e entryResult, err error) {
	user, r := q.user, q.session
	e.sent = time.Now()
	keep := 2*r.Idle + time.Minute // the renewal that extends the session may reach Redis late
	entered := redis.NewIntSliceCmd(ctx, "eval", enterSource, 1, d.indexKey(user), r.id, keep.Milliseconds())
	revoked := d.cutoffsCommand(ctx, user, r.id)
	cmds, ownerRevoked := []redis.Cmder{entered, revoked}, revoked
	if q.changesOwner() {
		ownerRevoked = d.cutoffsCommand(ctx, r.owner.user, r.id)
		cmds = append(cmds, ownerRevoked)
	}
	if q.countFormat1 {
		old := redis.NewIntCmd(ctx, "zcard", d.format1IndexKey(user))
		err = d.withFormat1Index(ctx, old, cmds...)
		e.count = old.Val()
	} else {
		err = d.Pipelined(ctx, cmds...)
	}
	if err != nil {
		return e, err
	}
	reply := entered.Val()
	if len(reply) != 2 {
		return e, fmt.Errorf("the script returned %d values, not 2", len(reply))
	}
	e.count, e.now = e.count+reply[0], reply[1]
	e.cutoffs, e.ownerCutoff = parseCutoffs(revoked), parseCutoffs(ownerRevoked).session
	return e, nil
}

// removeFromIndex removes sessions that have ended from a user's index.
func (d *db) removeFromIndex(ctx context.Context, user string, ids ...string) error {
	_, err := rediscall.Retry(ctx, d.crossSlot.calls, d.indexKey(user), func(ctx context.Context) (struct{}, error) {
		from := func(key string) redis.Cmder { return redis.NewIntCmd(ctx, appendStrings([]any{"zrem", key}, ids)...) }
		return struct{}{}, d.withFormat1Index(ctx, from(d.format1IndexKey(user)), from(d.indexKey(user)))
	})
	return err
}

// indexedIDs returns the IDs in a user's index. Some of their sessions may have ended.
func (d *db) indexedIDs(ctx context.Context, user string) ([]string, error) {
	return rediscall.Retry(ctx, d.crossSlot.calls, d.indexKey(user), func(ctx context.Context) ([]string, error) {
		return d.readIndexes(ctx, user)
	})
}

// indexedIDsAndCutoff is like indexedIDs, but also returns a cutoff that revokes every login so far.
func (d *db) indexedIDsAndCutoff(ctx context.Context, user string) (ids []string, cutoff int64, err error) {
	type reply struct {
		ids    []string
		cutoff int64
	}
	r, err := rediscall.Retry(ctx, d.crossSlot.calls, d.indexKey(user), func(ctx context.Context) (reply, error) {
		now, revoked := eval(ctx, nowSource, d.indexKey(user)), d.cutoffsCommand(ctx, user, sessionfmt.FieldAll)
		ids, err := d.readIndexes(ctx, user, now, revoked)
		return reply{ids, parseCutoffs(revoked).next(now.Val())}, err
	})
	return r.ids, r.cutoff, err
}

// A revocation is a change of a user's revocation record.
type revocation struct {
	cutoff int64
	except []string
}

// A target is a session that is to end if it meets a condition.
type target struct {
	id string
	condition
}

// A condition requires a field of a session to have a value. The zero condition is always met.
type condition struct{ field, value string }

// An endResult has the IDs of the targets that were ended, and of those that failed their condition.
type endResult struct{ ended, spared []string }

// end ends sessions of user, and writes rev unless it is nil. After an error, some may have ended.
func (d *db) end(ctx context.Context, user string, targets []target, rev *revocation) (endResult, error) {
	key := d.indexKey(user)
	if len(targets) > 0 {
		key = d.key(targets[0].id)
	}
	b := d.crossSlot
	if len(targets) == 1 && rev == nil {
		b = d.oneSlot
	}
	executed := make([]bool, len(targets)) // whether an earlier attempt may have ended the target
	return rediscall.Retry(ctx, b.calls, key, func(ctx context.Context) (result endResult, err error) {
		cmds := make([]redis.Cmder, len(targets), len(targets)+1)
		for i, t := range targets {
			cmds[i] = eval(ctx, endSource, d.key(t.id), t.field, rediscall.Secret(t.value))
		}
		if rev != nil {
			// After this time, each session has been renewed or has expired, even a remembered one. Another Store
			// may have created it, so Options.RememberLifetime does not shorten this.
			keep := max(maxCookieAge, d.idle) + time.Minute
			args := appendStrings([]any{rev.cutoff, keep.Milliseconds()}, rev.except)
			cmds = append(cmds, eval(ctx, revokeSource, d.revocationKey(user), args...))
		}
		err = d.Pipelined(ctx, cmds...)
		for i, t := range targets {
			switch n, err := cmds[i].(*redis.IntCmd).Result(); {
			case err != nil:
				executed[i] = executed[i] || (!rediscall.IsServerError(err) && !rediscall.IsUnsent(err))
			case n < 0:
				result.spared = append(result.spared, t.id)
			case n > 0 || executed[i]:
				executed[i] = true
				result.ended = append(result.ended, t.id)
			}
		}
		return result, err
	})
}
