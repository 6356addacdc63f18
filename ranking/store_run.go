package ranking

import (
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
)

// Scripts declare every companion that a board could have. Redis rejects a script if one of its keys is
// outside the user's ACL, or is missing while the slot migrates. A board that does not need such a key
// must keep working, so a rejected call is sent again without the absent companions.

// A boardScript is a script in two forms, for a first call with all keys and a second with fewer.
type boardScript struct {
	noWait *script.Script // fails at once on a migrating slot
	wait   *script.Script // waits until the slot has moved
	format replyFormat
}

// A replyFormat is the form in which a script returns its values.
type replyFormat uint8

const (
	arrayReply replyFormat = iota
	wordsReply             // one string of words, which Redis builds faster than an array
)

func newBoardScript(sc *script.Script, format replyFormat) boardScript {
	return boardScript{noWait: sc.NoWait(redis.IsTryAgainError), wait: sc, format: format}
}

// run runs a script whose keys begin with those of the given number of boards.
func (s *store) run(ctx context.Context, sc boardScript, boards int, keys script.Keys, args ...any) ([]string, error) {
	reply, err := s.send(ctx, sc.noWait, sc.format, keys, args)
	if !areKeysRefused(err) {
		return reply, err
	}
	keys, err = s.withoutAbsent(ctx, boards, keys)
	if err != nil {
		return nil, err
	}
	return s.send(ctx, sc.wait, sc.format, keys, args)
}

// send runs a script with exactly these keys.
func (s *store) send(ctx context.Context, sc *script.Script, format replyFormat, keys script.Keys, args []any) ([]string, error) {
	if format == wordsReply {
		return sc.Words(ctx, s.client, keys, args...)
	}
	return sc.Strings(ctx, s.client, script.AnyLength, keys, args...)
}

func areKeysRefused(err error) bool {
	return err != nil && (redis.IsTryAgainError(err) || redis.IsPermissionError(err))
}

// withoutAbsent returns a copy of keys in which each missing or denied companion is replaced by the key of
// its board. It keeps the companion that Options.Ties requires, because the script may have to create it.
func (s *store) withoutAbsent(ctx context.Context, boards int, keys script.Keys) (script.Keys, error) {
	found, err := s.probe(ctx, keys[:keysPerBoard*boards])
	if err != nil {
		return nil, err
	}
	present := slices.Clone(keys)
	for i, key := range keys[:keysPerBoard*boards] {
		if role := i % keysPerBoard; role != s.ownCompanion() && found[key] != keyPresent {
			present[i] = keys[i-role]
		}
	}
	return present, nil
}

// ownCompanion returns the position of the companion that Options.Ties requires, or that of the board.
func (s *store) ownCompanion() int {
	switch s.options.Ties {
	case Dense:
		return scoresKey
	case EarliestFirst:
		return tiePrefixesKey
	}
	return 0 // the board itself
}

// A keyState is the result of EXISTS for a key.
type keyState uint8

const (
	keyAbsent keyState = iota + 1
	keyPresent
	keyDenied // outside the ACL
)

// probe checks each key with a separate EXISTS, which Redis answers even while the slot migrates.
func (s *store) probe(ctx context.Context, keys script.Keys) (map[any]keyState, error) {
	return rediscall.Retry(ctx, s.client, s.key, func(ctx context.Context) (map[any]keyState, error) {
		cmds := make([]redis.Cmder, len(keys))
		for i, key := range keys {
			cmds[i] = redis.NewIntCmd(ctx, "exists", key)
		}
		if err := s.pipelined(ctx, cmds...); err != nil {
			return nil, err
		}
		found := make(map[any]keyState, len(keys))
		for i, cmd := range cmds {
			switch n, err := cmd.(*redis.IntCmd).Result(); {
			case err != nil:
				found[keys[i]] = keyDenied
			case n > 0:
				found[keys[i]] = keyPresent
			default:
				found[keys[i]] = keyAbsent
			}
		}
		return found, nil
	})
}

// pipelined sends commands in one round trip. The first must succeed; the others may reply nil or be
// denied by the ACL.
func (s *store) pipelined(ctx context.Context, cmds ...redis.Cmder) error {
	if err := s.client.Pipelined(ctx, cmds...); !rediscall.IsServerError(err) || cmds[0].Err() != nil {
		return err
	}
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil && !errors.Is(err, redis.Nil) && !redis.IsPermissionError(err) {
			return err
		}
	}
	return nil
}
