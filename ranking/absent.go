package ranking

import (
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// Scripts declare all companions that a board could have. Redis refuses keys that do not exist while
// their slot migrates, and keys outside the user's ACL. Neither may stop a board that does not need
// them, so such a call is sent again without the absent companions.

// run runs a script whose keys begin with those of the given number of boards.
func (s *store) run(ctx context.Context, sc *script.Script, boards int, keys script.Keys, args ...any) ([]string, error) {
	reply, err := s.try(ctx, sc, keys, args)
	if !areKeysRefused(err) {
		return reply, err
	}
	if keys, err = s.withoutAbsent(ctx, boards, keys); err != nil {
		return nil, err
	}
	return sc.Strings(ctx, s.client, script.AnyLength, keys, args...)
}

func areKeysRefused(err error) bool {
	return err != nil && (redis.IsTryAgainError(err) || redis.IsPermissionError(err))
}

// try runs a script, but does not wait for a migrating slot.
func (s *store) try(ctx context.Context, sc *script.Script, keys script.Keys, args []any) ([]string, error) {
	if topology.IsSingle(s.client.Redis) {
		return sc.Strings(ctx, s.client, script.AnyLength, keys, args...)
	}
	type outcome struct {
		reply     []string
		migrating error
	}
	send := rediscall.Repeat[outcome]
	if sc == incrementScript {
		send = rediscall.RepeatUnexecuted[outcome]
	}
	all := sc.Args(keys, args...)
	result, err := send(ctx, s.client, keys[0].(string), func(ctx context.Context) (outcome, error) {
		cmd := redis.NewStringSliceCmd(ctx, all...)
		err := s.client.Process(ctx, cmd)
		if err != nil && redis.IsTryAgainError(err) {
			return outcome{migrating: err}, nil
		}
		return outcome{reply: cmd.Val()}, err
	})
	switch {
	case err == nil:
		return result.reply, result.migrating
	case redis.HasErrorPrefix(err, "NOSCRIPT"):
		return sc.Strings(ctx, s.client, script.AnyLength, keys, args...)
	}
	return nil, err
}

// withoutAbsent returns keys in which each board stands in for its companions that do not exist or may
// not be read. The companion of the store's own rule for ties stays.
func (s *store) withoutAbsent(ctx context.Context, boards int, keys script.Keys) (script.Keys, error) {
	own := [...]int{Dense: scoresKey, EarliestFirst: numbersKey}[s.options.Ties]
	return rediscall.Repeat(ctx, s.client, s.key, func(ctx context.Context) (script.Keys, error) {
		cmds := make([]redis.Cmder, keysPerBoard*boards)
		for i := range cmds {
			cmds[i] = redis.NewIntCmd(ctx, "exists", keys[i])
		}
		if err := s.pipelined(ctx, cmds...); err != nil {
			return nil, err
		}
		present := slices.Clone(keys)
		for i, cmd := range cmds {
			if role := i % keysPerBoard; role != own && cmd.(*redis.IntCmd).Val() == 0 {
				present[i] = keys[i-role]
			}
		}
		return present, nil
	})
}

// pipelined sends commands in one round trip. The first must succeed; the others may reply nil or be
// denied by the ACL.
func (s *store) pipelined(ctx context.Context, cmds ...redis.Cmder) error {
	if err := s.client.Pipelined(ctx, cmds...); !rediscall.IsReply(err) || cmds[0].Err() != nil {
		return err
	}
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil && !errors.Is(err, redis.Nil) && !redis.IsPermissionError(err) {
			return err
		}
	}
	return nil
}
