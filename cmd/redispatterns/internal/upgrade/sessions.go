package upgrade

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

var sessionID = regexp.MustCompile(`^[A-Z2-7]{20}$`)

// sessionTasks marks sessions as remembered, because format 1 did not store that a cookie was
// persistent. Package session reads everything else in place.
func (u *upgrader) sessionTasks(keys []string) (tasks []task) {
	for _, key := range keys {
		if slices.ContainsFunc(u.PersistentSessions, func(prefix string) bool {
			id, found := strings.CutPrefix(key, prefix)
			return found && sessionID.MatchString(id)
		}) {
			tasks = append(tasks, task{key, func(ctx context.Context) (string, error) { return u.remember(ctx, key) }})
		}
	}
	return tasks
}

func (u *upgrader) remember(ctx context.Context, key string) (string, error) {
	return u.transact(ctx, []string{key}, func(tx *transaction) (string, error) {
		if tx.types[key] != typeHash {
			return "", nil
		}
		fields, err := tx.HMGet(ctx, key, "_v", "_c", "_r").Result()
		if err != nil {
			return "", err
		}
		version, remembered := fields[0], fields[2]
		times, _ := fields[1].(string)
		isFormat1 := version != nil && times != "" && !strings.Contains(times, " ")
		if !isFormat1 || remembered != nil {
			return "", nil
		}
		return "mark the cookie as persistent", tx.commit(ctx, func(p redis.Pipeliner) { p.HSet(ctx, key, "_r", "1") })
	})
}
