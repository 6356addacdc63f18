package upgrade

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// A keyType is a reply of TYPE.
type keyType string

const (
	typeNone   keyType = "none"
	typeString keyType = "string"
	typeHash   keyType = "hash"
	typeZSet   keyType = "zset"
)

// A transaction watches keys of one slot, so that what was checked still holds at the commit.
type transaction struct {
	*redis.Tx
	apply   bool
	staged  bool // whether writing the copy of a board has begun
	types   map[string]keyType
	expires map[string]int64 // Unix milliseconds; negative without a TTL
}

// transact calls convert with a transaction on keys, and again if one of them changes or expires
// before the commit.
func (u *upgrader) transact(ctx context.Context, keys []string, convert func(*transaction) (string, error)) (string, error) {
	const attempts = 3
	for range attempts {
		var change string
		err := u.client.Watch(ctx, func(watching *redis.Tx) (err error) {
			tx := &transaction{Tx: watching, apply: u.Apply, types: map[string]keyType{}, expires: map[string]int64{}}
			if err := tx.describe(ctx, keys); err != nil {
				return err
			}
			change, err = convert(tx)
			return err
		}, keys...)
		// Nil and WRONGTYPE mean that a key has changed since describe.
		if !errors.Is(err, redis.TxFailedErr) && !errors.Is(err, redis.Nil) && !redis.HasErrorPrefix(err, "WRONGTYPE") {
			return change, err
		}
	}
	return "", errInUse
}

// describe reads the type and expiry of keys.
func (tx *transaction) describe(ctx context.Context, keys []string) error {
	pipe := tx.Pipeline()
	types, expires := make([]*redis.StatusCmd, len(keys)), make([]*redis.Cmd, len(keys))
	for i, key := range keys {
		types[i], expires[i] = pipe.Type(ctx, key), pipe.Do(ctx, "pexpiretime", key)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return err
	}
	for i, key := range keys {
		at, err := expires[i].Int64()
		if err != nil {
			return err
		}
		tx.types[key], tx.expires[key] = keyType(types[i].Val()), at
	}
	return nil
}

func (tx *transaction) exists(key string) bool { return tx.types[key] != typeNone }

// text returns the value of a key, or "" if the key is not a string.
func (tx *transaction) text(ctx context.Context, key string) (string, error) {
	if tx.types[key] != typeString {
		return "", nil
	}
	return tx.Get(ctx, key).Result()
}

// checkTarget returns an ambiguity unless the data of o can move to the target.
func (tx *transaction) checkTarget(o owner, target string) error {
	if tx.exists(target) {
		return targetExists(target)
	}
	return o.checkName()
}

// commit executes the writes atomically, unless the run only plans.
func (tx *transaction) commit(ctx context.Context, writes func(redis.Pipeliner)) error {
	if !tx.apply {
		return nil
	}
	pipe := tx.TxPipeline()
	writes(pipe)
	cmds, err := pipe.Exec(ctx)
	for _, cmd := range cmds {
		if cause := cmd.Err(); cause != nil && !redis.HasErrorPrefix(cause, "EXECABORT") {
			return cause // EXECABORT does not say which command was refused, or why
		}
	}
	return err
}

// rename moves a key of o, with its TTL.
func (tx *transaction) rename(ctx context.Context, o owner, from, to string) (string, error) {
	if err := tx.checkTarget(o, to); err != nil {
		return "", err
	}
	return moveTo(to), tx.commit(ctx, func(p redis.Pipeliner) { p.Rename(ctx, from, to) })
}

// renameTask returns a task that moves a key if it has the given type.
func (u *upgrader) renameTask(o owner, from, to string, want keyType) task {
	return task{from, func(ctx context.Context) (string, error) {
		return u.transact(ctx, []string{from, to}, func(tx *transaction) (string, error) {
			if tx.types[from] != want {
				return "", nil
			}
			return tx.rename(ctx, o, from, to)
		})
	}}
}

func moveTo(key string) string { return fmt.Sprintf("move to %q", key) }

// setArgs returns a SET command for a key that expires at the given time, or never if that is
// negative.
func setArgs(key, value string, expires int64) []any {
	if expires < 0 {
		return []any{"set", key, value}
	}
	return []any{"set", key, value, "pxat", expires}
}
