package upgrade

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/redis/go-redis/v9"
)

var (
	fencingToken = regexp.MustCompile(`^\d{1,16}$`)
	oldHolder    = regexp.MustCompile(`^(r|p\d+:)[[:xdigit:]]{8}-`)
)

// lockTasks converts fencing tokens, readers and permits. Mutexes are the same in both formats, and
// queues expire a few seconds after their processes.
func (u *upgrader) lockTasks(keys []string) (tasks []task) {
	for _, key := range keys {
		if base, isFence := strings.CutSuffix(key, "~f"); isFence {
			if o, ok := ownerOfCompanion(u.Locks, base); ok {
				tasks = append(tasks, task{key, func(ctx context.Context) (string, error) { return u.convertFence(ctx, o) }})
			}
		} else if o, ok := ownerOfKey(u.Locks, key); ok {
			tasks = append(tasks, task{key, func(ctx context.Context) (string, error) { return u.convertHolders(ctx, o) }})
		}
	}
	return tasks
}

func (u *upgrader) convertFence(ctx context.Context, o owner) (string, error) {
	from, to := o.oldCompanion("~f"), o.companion("fence")
	return u.transact(ctx, []string{from, to}, func(tx *transaction) (string, error) {
		value, err := tx.text(ctx, from)
		if err != nil || !fencingToken.MatchString(value) {
			return "", err
		}
		return tx.rename(ctx, o, from, to)
	})
}

// convertHolders moves readers or permits out of the lock's key. They count until their leases end.
func (u *upgrader) convertHolders(ctx context.Context, o owner) (string, error) {
	key, holders := o.key(), o.companion("holders")
	return u.transact(ctx, []string{key, holders}, func(tx *transaction) (string, error) {
		if tx.types[key] != typeZSet {
			return "", nil
		}
		first, err := tx.ZRange(ctx, key, 0, 0).Result()
		if err != nil || len(first) == 0 || !oldHolder.MatchString(first[0]) {
			return "", err
		}
		if err := tx.checkTarget(o, holders); err != nil {
			return "", err
		}
		kind := "permits"
		if first[0][0] == 'r' {
			kind = "readers"
		}
		return fmt.Sprintf("move the %s to %q", kind, holders), tx.commit(ctx, func(p redis.Pipeliner) {
			p.Rename(ctx, key, holders)
			p.Do(ctx, setArgs(key, kind, tx.expires[key])...)
		})
	})
}
