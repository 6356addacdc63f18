package upgrade

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

var (
	//go:embed stage.lua
	stageLua    string
	stageScript = redis.NewScript(stageLua)
)

// stagingTTL is how long the unfinished copy of a board outlives a killed run.
const stagingTTL = time.Hour

func (b board) stagedKey() string         { return b.newCompanion("upgrade") }
func (b board) stagedTiePrefixes() string { return b.newCompanion("upgradenumbers") }

func matches(pattern *regexp.Regexp, name string) bool {
	return pattern != nil && pattern.MatchString(name)
}

// unpack converts an EarliestFirst board. It builds a copy in chunks, and swaps that in with the
// transaction that deletes the packing record. So no score is unpacked twice. The evidence is the
// result of format2Evidence.
func (u *upgrader) unpack(ctx context.Context, tx *transaction, b board, p packing, evidence string) (string, error) {
	p.lowestFirst = matches(u.LowestFirst, b.name)
	s := &scoreCheck{packing: p}
	err := u.checkUnpack(ctx, tx, b, s, evidence)
	if reason, ok := errors.AsType[ambiguity](err); ok {
		return "", reason + ambiguity(s.preview()) // The preview helps the operator to decide on -unmixed.
	}
	if err != nil {
		return "", err
	}
	change := "unpack the scores, " + p.order()
	if b.isWindow() {
		change = fmt.Sprintf("%s, and %s", change, moveTo(b.newKey()))
	}
	change += s.preview()
	if !u.Apply {
		return change, nil
	}
	hasTiePrefixes, err := u.stage(ctx, tx, b, p)
	if err != nil {
		return "", err
	}
	expires := tx.expires[b.oldKey()]
	return change, tx.commit(ctx, func(pipe redis.Pipeliner) {
		install := func(staged, key string) {
			pipe.Rename(ctx, staged, key)
			if expires < 0 {
				pipe.Persist(ctx, key)
			} else {
				pipe.Do(ctx, "pexpireat", key, expires)
			}
		}
		pipe.Unlink(ctx, b.oldKey(), b.oldPacking()) // RENAME would block Redis while it frees the board
		install(b.stagedKey(), b.newKey())
		if hasTiePrefixes {
			install(b.stagedTiePrefixes(), b.newCompanion("numbers"))
		}
		registerWindow(ctx, pipe, b, expires)
	})
}

// checkUnpack returns an ambiguity if unpacking would endanger the board or other keys.
func (u *upgrader) checkUnpack(ctx context.Context, tx *transaction, b board, s *scoreCheck, evidence string) error {
	if err := u.checkPacked(ctx, tx, b, s, evidence); err != nil {
		return err
	}
	return checkEviction(ctx, tx)
}

// checkPacked returns an ambiguity if unpacking might destroy scores or reverse ties.
func (u *upgrader) checkPacked(ctx context.Context, tx *transaction, b board, s *scoreCheck, evidence string) error {
	err := u.eachChunk(ctx, tx, b.oldKey(), "checked", s.bestFirst(), func(rows []redis.Z) error {
		for _, row := range rows {
			if err := s.add(row.Member.(string), row.Score); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || matches(u.Unmixed, b.name) {
		return err
	}
	now, err := tx.Time(ctx).Result()
	if err != nil {
		return err
	}
	if err := s.checkTimes(now); err != nil {
		return err
	}
	recordExpires := tx.expires[b.oldPacking()]
	switch {
	case b.isWindow(): // format 2 writes windows under other keys
		return nil
	case evidence != "":
		return writtenByBoth(evidence)
	case recordExpires >= 0 && tx.expires[b.oldKey()] > recordExpires+time.Second.Milliseconds():
		return ambiguous("both formats have written it: its TTL was renewed without that of %q", b.oldPacking())
	}
	return s.checkSmall()
}

// checkEviction returns an ambiguity if Redis might evict keys to make room for a copy. Several
// boards are copied at once, so the margin is for all of them: a copy with its tie prefixes needs
// less than three times the memory of its board.
func checkEviction(ctx context.Context, tx *transaction) error {
	info, err := topology.Fields(ctx, tx, "info")
	if redis.IsPermissionError(err) || redis.HasErrorPrefix(err, "unknown command") {
		return ambiguous("Redis does not tell whether it would evict keys for a copy of it; allow INFO")
	}
	if policy := info["maxmemory_policy"]; err != nil || policy == "" || policy == "noeviction" {
		return err
	}
	used, _ := strconv.ParseInt(info["used_memory"], 10, 64)
	limit, err := strconv.ParseInt(info["maxmemory"], 10, 64)
	if hidden := err != nil; hidden || (limit > 0 && 4*used > limit) {
		return ambiguous("Redis may evict other keys for a copy of it; " +
			"run CONFIG SET maxmemory-policy noeviction, or raise maxmemory to four times the memory in use")
	}
	return nil
}

// removeCopy frees the memory of a copy that was not swapped in, even if the run was interrupted.
// That is safe after an EXEC without a reply, too: the transaction watches the copy, so it either
// has renamed the copy or will fail.
func (u *upgrader) removeCopy(ctx context.Context, b board) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := u.client.Unlink(ctx, b.stagedKey(), b.stagedTiePrefixes()).Err(); err != nil {
		u.leftovers.Log(ctx, slog.LevelWarn, "upgrade: could not remove the copy of a board; it expires in an hour",
			"key", b.stagedKey(), "err", err)
	}
}

// stage writes the converted copy of a board, and adds it to the watched keys.
func (u *upgrader) stage(ctx context.Context, tx *transaction, b board, p packing) (hasTiePrefixes bool, err error) {
	staged := []string{b.stagedKey(), b.stagedTiePrefixes()}
	tx.staged = true
	// What a killed run has left may be outdated, or in the other order.
	if err := tx.Unlink(ctx, staged...).Err(); err != nil {
		return false, err
	}
	n := tiePrefixer{lowestFirst: p.lowestFirst}
	err = u.eachChunk(ctx, tx, b.oldKey(), "converted", p.bestFirst(), func(rows []redis.Z) error {
		args := []any{stagingTTL.Milliseconds()}
		for _, row := range rows {
			score, _ := p.unpack(row.Score)
			args = append(args, score, n.prefixFor(row.Member.(string), score), row.Member)
		}
		return stageScript.Run(ctx, tx, staged, args...).Err()
	})
	if err != nil {
		return false, err
	}
	if err := tx.Watch(ctx, staged...).Err(); err != nil {
		return false, err
	}
	pipe := tx.Pipeline()
	members, prefixed := pipe.ZCard(ctx, b.stagedKey()), pipe.HLen(ctx, b.stagedTiePrefixes())
	if _, err := pipe.Exec(ctx); err != nil {
		return false, err
	}
	if members.Val() != n.members || prefixed.Val() != n.prefixed {
		return false, redis.TxFailedErr // the copy was evicted, or a second run has reset it
	}
	return n.prefixed > 0, nil
}
