package inspect

import (
	"context"
	"regexp"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// The key "lock:app:job" is the lock "app:job" with the prefix "lock:", and also the lock "job" with the prefix
// "lock:app:". Only its companions and its label show which prefix the application uses.

// lockCompanion matches what follows the prefix in the keys of a Locker that are not mutexes.
var lockCompanion = regexp.MustCompile(`~(label|once|result|queue|waiters|holders|fence):`)

// withLockerPrefix returns s as its Locker names it. With too short a prefix, a release would tell neither the
// holders nor the waiters.
func (in *Inspector) withLockerPrefix(ctx context.Context, s storedLock) (storedLock, error) {
	const maxCandidates = 10
	candidates := []storedLock{s}
	for c := s; len(candidates) < maxCandidates; {
		more, name, _ := strings.Cut(c.name, ":")
		c.prefix, c.name = c.prefix+more+":", name
		if rediskey.CheckPrefix(c.prefix) != nil || rediskey.CheckName(c.name) != nil {
			break
		}
		candidates = append(candidates, c)
	}
	if len(candidates) == 1 {
		return s, nil
	}
	for _, c := range candidates {
		cmds := []redis.Cmder{
			redis.NewIntCmd(ctx, "exists", lockfmt.Companion(c.prefix, lockfmt.Queue, c.name)),
			redis.NewIntCmd(ctx, "exists", lockfmt.Companion(c.prefix, lockfmt.Holders, c.name)),
		}
		if id, ok := lockfmt.LockerID(s.value); ok {
			cmds = append(cmds, redis.NewIntCmd(ctx, "exists", lockfmt.LabelKey(c.prefix, id)))
		}
		if err := in.pipeline(ctx, "", cmds...); err != nil && !isDenied(err) {
			return s, err
		}
		for _, cmd := range cmds {
			if cmd.(*redis.IntCmd).Val() > 0 {
				return c, nil
			}
		}
	}
	return s, nil
}
