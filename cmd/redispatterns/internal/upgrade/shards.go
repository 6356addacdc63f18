package upgrade

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// begunSuffix follows the old shard count while the shards move. It tells a later run that the
// shards of format 2 are converted ones, and makes a process of format 1 refuse the board.
const begunSuffix = " upgrading"

// A shardedBoard is what the scan has found of one sharded board.
type shardedBoard struct {
	owner
	parts    []shardPart
	newShard string // key of any shard of format 2
}

// A shardPart is a shard of format 1, or one generation of the shard's IncrementOnce operations.
type shardPart struct{ key, tag, generation string }

func (u *upgrader) shardTasks(keys []string) (tasks []task) {
	boards := map[owner]*shardedBoard{}
	boardOf := func(o owner) *shardedBoard {
		if boards[o] == nil {
			b := &shardedBoard{owner: o}
			boards[o] = b
			tasks = append(tasks, task{o.key(), func(ctx context.Context) (string, error) { return u.convertShards(ctx, b) }})
		}
		return boards[o]
	}
	for _, key := range keys {
		if base, isCount := strings.CutSuffix(key, "~n"); isCount {
			if o, ok := ownerOfCompanion(u.Boards, base); ok && !o.tagged() {
				boardOf(o)
			}
		} else if m := oldShard.FindStringSubmatch(key); m != nil {
			if o, ok := ownerOfKey(u.Boards, strings.TrimSuffix(key, m[0])); ok && !strings.ContainsAny(o.key(), "{}") {
				b := boardOf(o)
				b.parts = append(b.parts, shardPart{key: key, tag: m[1], generation: m[2]})
			}
		}
	}
	for _, key := range keys {
		if o, ok := split(u.Boards, key); ok && newShard.MatchString(o.name) {
			if b := boards[owner{o.prefix, newShard.ReplaceAllString(o.name, "")}]; b != nil {
				b.newShard = key
			}
		}
	}
	return tasks
}

// convertShards moves each shard within its slot, and the shard count last.
func (u *upgrader) convertShards(ctx context.Context, b *shardedBoard) (string, error) {
	oldCountKey, newCountKey := b.oldCompanion("~n"), b.companion("shards")
	record, err := u.read(ctx, oldCountKey)
	if err != nil {
		return "", err
	}
	count, begun := strings.CutSuffix(record.fields[""], begunSuffix)
	if n, err := strconv.Atoi(count); err != nil || n < 1 {
		if len(b.parts) == 0 {
			return "", nil
		}
		return "", ambiguous("%q is named like a shard, but %q has no shard count", b.parts[0].key, oldCountKey)
	}
	if err := b.checkName(); err != nil {
		return "", err
	}
	target, err := u.read(ctx, newCountKey)
	switch {
	case err != nil:
		return "", err
	case b.newShard != "" && !begun:
		return "", writtenByBoth(b.newShard)
	case target.keyType != typeNone && target.fields[""] != count:
		return "", targetExists(newCountKey)
	}

	write := func(args ...any) error {
		if !u.Apply {
			return nil
		}
		return u.client.Do(ctx, args...).Err()
	}
	if err := write(setArgs(oldCountKey, count+begunSuffix, record.expires)...); err != nil {
		return "", err
	}
	for _, part := range b.parts {
		if err := u.moveShardPart(ctx, b.owner, count, part); err != nil {
			return "", err
		}
	}
	if target.keyType == typeNone {
		if err := write(setArgs(newCountKey, count, record.expires)...); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("move the shards to %q", shardOf(b.owner, count, "*").key()), write("unlink", oldCountKey)
}

func (u *upgrader) moveShardPart(ctx context.Context, o owner, count string, part shardPart) error {
	shard := shardOf(o, count, part.tag)
	to, want := shard.key(), typeZSet
	if part.generation != "" {
		to, want = onceKey(shard, part.generation), typeHash
	}
	_, err := u.renameTask(o, part.key, to, want).run(ctx)
	return err
}

// shardOf returns a shard of format 2, which is a board with a prefix of its own.
func shardOf(o owner, count, tag string) owner {
	return owner{o.prefix + "~shard:" + count + ":{" + tag + "}:", o.name}
}
