package sharded

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/ranking"
)

//go:embed marker.lua
var markerSource string

var markerScript = script.New(markerSource)

// A layout is the value of a board's marker. It is empty until a writer claims the board, then the
// number of shards with a question mark, such as "4?", and "4" once a score is written.
//
// A Leaderboard with a different number of shards gets ErrMismatch, unless
//   - its own shards have members, which were written without a marker and form a board of their own; or
//   - the recorded shards have been emptied. The question mark distinguishes this from a first write that
//     is still in flight.
type layout string

const unconfirmed = "?"

func (l layout) confirmed() layout { return layout(strings.TrimSuffix(string(l), unconfirmed)) }

func (b *Leaderboard) layout() layout { return layout(strconv.Itoa(len(b.shards))) }

// swapMarker sets the marker if it has the expected value, and returns the value that it has then.
func (b *Leaderboard) swapMarker(ctx context.Context, expected, next layout) (layout, error) {
	reply, err := markerScript.Strings(ctx, b.client, 1, script.Keys{b.marker},
		string(expected), string(next), b.options.TTL.Milliseconds())
	if err != nil {
		return "", err
	}
	return layout(reply[0]), nil
}

// claim records the number of shards in the marker, or returns ErrMismatch. It must precede each write
// of scores.
func (b *Leaderboard) claim(ctx context.Context) error {
	recorded, err := b.readMarker(ctx)
	if err != nil {
		return err
	}
	for recorded.confirmed() != b.layout() {
		if recorded != "" {
			if isUsed, err := b.hasMembers(ctx, len(b.shards)); err != nil || isUsed {
				return err
			}
			if err := b.checkEmpty(ctx, recorded); err != nil {
				return err
			}
		}
		recorded, err = b.swapMarker(ctx, recorded, b.layout()+unconfirmed)
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *Leaderboard) readMarker(ctx context.Context) (layout, error) {
	return rediscall.Retry(ctx, b.client, b.marker, func(ctx context.Context) (layout, error) {
		cmd := redis.NewStringCmd(ctx, "get", b.marker)
		err := b.client.Process(ctx, cmd)
		if errors.Is(err, redis.Nil) {
			return "", nil
		}
		return layout(cmd.Val()), err
	})
}

// confirm removes the question mark from the marker. It must follow each write of scores. If it fails,
// the next write tries again.
func (b *Leaderboard) confirm(ctx context.Context, recorded layout) {
	if recorded == "" || recorded == b.layout()+unconfirmed {
		if _, err := b.swapMarker(ctx, recorded, b.layout()); err != nil && ctx.Err() == nil {
			confirmLog.Log(ctx, slog.LevelWarn, "ranking/sharded: the number of shards is not recorded until the next write",
				"board", b.name, "err", err)
		}
	}
}

// confirmLog is shared by all boards, because programs often open one for each request.
var confirmLog = new(logging.Throttle)

// checkLayout returns ErrMismatch if the members of the board are in another number of shards.
func (b *Leaderboard) checkLayout(ctx context.Context) error {
	recorded, err := b.readMarker(ctx)
	if err != nil {
		return err
	}
	return b.checkMarker(ctx, recorded)
}

// checkMarker is checkLayout for a caller that has read the marker.
func (b *Leaderboard) checkMarker(ctx context.Context, recorded layout) error {
	if recorded == "" || recorded.confirmed() == b.layout() {
		return nil
	}
	if isUsed, err := b.hasMembers(ctx, len(b.shards)); err != nil || isUsed {
		return err
	}
	return b.checkEmpty(ctx, recorded)
}

// checkEmpty is checkMarker for a caller that has found its own shards empty.
func (b *Leaderboard) checkEmpty(ctx context.Context, recorded layout) error {
	if recorded == "" || recorded.confirmed() == b.layout() {
		return nil
	}
	shards, err := strconv.Atoi(string(recorded.confirmed()))
	if err != nil || shards < 1 || shards > maxShards {
		return fmt.Errorf("the key %q has %.20q, which is no number of shards", b.marker, recorded)
	}
	if recorded == recorded.confirmed() {
		if isUsed, err := b.hasMembers(ctx, shards); err != nil || !isUsed {
			return err
		}
	}
	return fmt.Errorf("%w: shards is %d, but the board was written with %d", ranking.ErrMismatch, len(b.shards), shards)
}

// hasMembers reports whether the board has members under the given number of shards.
func (b *Leaderboard) hasMembers(ctx context.Context, shards int) (bool, error) {
	counts, _, err := pipeline(ctx, b, func(ctx context.Context) (cmds []*redis.IntCmd) {
		for _, prefix := range b.prefixes(shards) {
			cmds = append(cmds, redis.NewIntCmd(ctx, "zcard", prefix+b.name))
		}
		return cmds
	})
	return slices.ContainsFunc(counts, func(cmd *redis.IntCmd) bool { return cmd.Val() > 0 }), err
}
