package ranking

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
)

// Set, SetBest, SetMany, Replace, Remove and Clear leave the same board when they are executed twice, so
// they are retried after a lost reply. Increment, IncrementMany and the one script of a small Merge are
// sent once, and return ErrNoReply. IncrementOnce stores its reply with the score (see once.lua).

// A verb is what write.lua does with a score.
type verb string

const (
	set  verb = "set"
	best verb = "best"
	add  verb = "add"
)

// updateLength is the number of values that write.lua returns for each board.
const updateLength = 6

// A change is one call of write.lua.
type change struct {
	verb      verb
	member    string
	score     float64
	operation operation
	more      []any // further pairs of a score and a member
}

// write applies a change to boards. The reply omits windows that are closed.
func (s *store) write(ctx context.Context, boards []*board, c change) ([]string, error) {
	keys, sc := writeKeysOf(boards), writeScript
	if slices.ContainsFunc(boards, (*board).isTimed) {
		keys = append(keys, s.index)
	}
	isSentOnce := c.verb == add && c.operation.id == ""
	switch {
	case c.operation.id != "":
		keys = append(keys, s.operationKeys(c.operation, c.member, boards)...)
	case isSentOnce:
		sc = incrementScript
	}
	args := s.writeArgs(make([]any, 0, 9), boards, c)
	reply, err := s.run(ctx, sc, len(boards), keys, args...)
	// Each board gets two attempts, because a Replace with other options can delete a new score index.
	for range 2 * len(boards) {
		code, position := splitErrorReply(err)
		if code != "NOSCORES" {
			break
		}
		i, _ := strconv.Atoi(position)
		if err := s.buildScores(ctx, boards[i-1]); err != nil {
			return nil, err
		}
		reply, err = s.run(ctx, sc, len(boards), keys, args...)
	}
	switch {
	case err != nil && isSentOnce:
		return nil, noReply(err)
	case err != nil:
		return nil, err
	case len(reply) == 0:
		return nil, ErrWindowClosed
	case len(c.more) == 0 && len(reply)%updateLength != 0:
		return nil, badReply(reply)
	}
	return reply, nil
}

// writeArgs appends the arguments of write.lua. Omitting the optional ones selects the fast path, plain.lua.
func (s *store) writeArgs(args []any, boards []*board, c change) []any {
	if boards[0].period == 0 {
		boards = nil // no windows
	}
	isPlain := (s.options.Ties == ByName || s.options.Ties == Competition) && s.options.MaxSize == 0
	isShort := isPlain && len(boards) == 0 && len(c.more) == 0 && c.operation.id == ""
	args = append(args, s.order, s.ties, string(c.verb), formatScore(c.score), c.member)
	if isShort {
		if s.options.TTL > 0 {
			args = append(args, s.ttl)
		}
		return args
	}
	args = append(args, s.ttl, s.size, c.operation.id, len(boards))
	for _, b := range boards {
		args = b.appendWindow(args)
	}
	return append(args, c.more...)
}

// parseUpdate reads what write.lua returned for one board.
func parseUpdate(member string, reply []string) (Period, Update, error) {
	var u Update
	period, err1 := strconv.Atoi(reply[0])
	now, err2 := parseEntry(member, reply[1], reply[2])
	total, err3 := strconv.Atoi(reply[3])
	previous, err4 := parseEntry(member, reply[4], reply[5])
	u.Standing, u.Previous = Standing{now, total}, previous
	return Period(period), u, cmp.Or(err1, err2, err3, err4)
}

// parseChanged returns how many scores write.lua has changed on one board.
func parseChanged(reply []string) (int64, error) {
	if len(reply) != updateLength {
		return strconv.ParseInt(reply[0], 10, 64)
	}
	_, u, err := parseUpdate("", reply)
	if u.Previous.Rank > 0 && u.Previous.Score == u.Score {
		return 0, err
	}
	return 1, err
}

func (s *store) clear(ctx context.Context, b *board) error {
	token, markers := rand.Text(), script.Keys{b.readKeys[versionKey], s.companion(b, "epoch")}
	args := []any{s.order, s.ties, token}
	_, err := clearScript.noWait.Strings(ctx, s.client, script.AnyLength, slices.Concat(b.writeKeys, markers), args...)
	if !areKeysRefused(err) {
		return err
	}
	// While the slot migrates, a new key needs a command of its own.
	if _, err := s.run(ctx, clearScript, 1, b.writeKeys, args...); err != nil {
		return err
	}
	for _, key := range markers {
		_, err := rediscall.Do(ctx, s.client, b.key, redis.NewStatusCmd, "set", key, token, "px", (24 * time.Hour).Milliseconds())
		if err != nil && !redis.IsPermissionError(err) {
			return err
		}
	}
	return nil
}

// removeAll removes members from boards, in batches. If from is a time in ms, it also returns one page
// of the window index: the name and expiry of each window that expires at that time or later.
func (s *store) removeAll(ctx context.Context, boards []*board, members []string, from string) ([]string, error) {
	if len(boards) == 0 {
		return s.remove(ctx, nil, nil, from)
	}
	var listed []string
	for boards := range slices.Chunk(boards, maxBatch) {
		for members := range slices.Chunk(members, maxBatch/len(boards)) {
			reply, err := s.remove(ctx, boards, members, from)
			if err != nil {
				return nil, err
			}
			listed, from = append(listed, reply...), ""
		}
	}
	return listed, nil
}

// remove runs remove.lua. If Redis refuses its keys, remove leaves out those that do not exist. A removal
// needs none of them, so it works during a slot move even though a window of the future is always absent.
func (s *store) remove(ctx context.Context, boards []*board, members []string, from string) ([]string, error) {
	allKeys, allArgs := s.removeArgs(boards, members, from, keyPresent)
	reply, err := removeScript.noWait.Strings(ctx, s.client, script.AnyLength, allKeys, allArgs...)
	if !areKeysRefused(err) {
		return reply, err
	}
	found, err := s.probe(ctx, allKeys)
	if err != nil {
		return nil, err
	}
	boards = slices.DeleteFunc(slices.Clone(boards), func(b *board) bool { return found[b.key] == keyAbsent })
	if len(boards) == 0 && (from == "" || found[s.index] == keyAbsent) {
		return nil, nil
	}
	keys, args := s.removeArgs(boards, members, from, found[s.index])
	for i, key := range keys[:keysPerBoard*len(boards)] {
		if role := i % keysPerBoard; found[key] == keyAbsent || (found[key] == keyDenied && role != s.ownCompanion()) {
			keys[i] = keys[i-role]
		}
	}
	if log := keysPerBoard * len(boards); found[keys[log]] != keyPresent {
		keys[log] = keys[0]
	}
	reply, err = removeScript.noWait.Strings(ctx, s.client, script.AnyLength, keys, args...)
	if err == nil || !redis.IsTryAgainError(err) {
		return reply, err
	}
	// Some keys have moved already. Absent ones may be created while the call waits for the others.
	return removeScript.wait.Strings(ctx, s.client, script.AnyLength, allKeys, allArgs...)
}

// removeArgs returns the keys and arguments of remove.lua.
func (s *store) removeArgs(boards []*board, members []string, from string, index keyState) (script.Keys, []any) {
	keys := script.Keys{s.index} // without boards, the index takes the place of the removal log
	if len(boards) > 0 {
		keys = append(writeKeysOf(boards), s.removals)
	}
	if index == keyAbsent {
		from = ""
	} else if from != "" || slices.ContainsFunc(boards, (*board).isTimed) {
		keys = append(keys, s.index)
	}
	args := append(make([]any, 0, 3+len(boards)+len(members)), s.order, s.ties, from)
	for _, b := range boards {
		args = append(args, b.indexName())
	}
	for _, member := range members {
		args = append(args, member)
	}
	return keys, args
}

// trim removes one batch of the members beyond the keep best, and returns their number.
func (s *store) trim(ctx context.Context, b *board, keep int64) (int64, error) {
	reply, err := s.run(ctx, trimScript, 1, b.writeKeys, s.order, s.ties, keep)
	if err != nil || len(reply) != 1 {
		return 0, cmp.Or(err, badReply(reply))
	}
	return strconv.ParseInt(reply[0], 10, 64)
}

// buildScores builds the score index for Dense. Redis keeps the progress, so a later call continues if ctx ends.
func (s *store) buildScores(ctx context.Context, b *board) error {
	keys := append(slices.Clip(b.writeKeys), s.companion(b, "drafted"))
	for {
		isDone, err := draftScript.Int(ctx, s.client, keys, s.order, s.ties, b.expires, s.ttl)
		if err != nil || isDone == 1 {
			return err
		}
	}
}

// checkDatabase returns an error unless s and other use the same database. It creates a key through one
// client and looks for it through the other. Comparing addresses would not work: a server can have several,
// and all Sentinel clients report the same one.
func (s *store) checkDatabase(ctx context.Context, other *store, at *board) error {
	keys := script.Keys{at.key, other.keyOf("staged") + ":" + rand.Text()}
	if _, err := scratchScript.wait.Ints(ctx, s.client, 1, keys, s.order, s.ties, "create"); err != nil {
		return err
	}
	defer s.discard(ctx, discardTime, tempKeys{routingKey: at.key, keys: keys[1:]})
	seen, err := scratchScript.wait.Ints(ctx, other.client, 1, keys, s.order, s.ties, "count")
	if err != nil {
		return err
	}
	if seen[0] == 0 {
		return fmt.Errorf("%q is in another database or on another server: copy it with Replace", at.key)
	}
	return nil
}

// deleteTempKeys makes one attempt to delete temporary keys.
func (s *store) deleteTempKeys(ctx context.Context, temp tempKeys) error {
	args := []any{s.order, s.ties, "delete"}
	keys, argsWithLog := append(script.Keys{temp.routingKey}, temp.keys...), args
	if temp.nameInLog != "" {
		keys, argsWithLog = append(keys, s.removals), append(args, temp.nameInLog)
	}
	_, err := scratchScript.noWait.Strings(ctx, s.client, script.AnyLength, keys, argsWithLog...)
	if err == nil || !redis.IsTryAgainError(err) {
		return err
	}
	// While the slot migrates, Redis accepts a missing key only if the script has no other.
	for _, key := range keys[1:] {
		if key == s.removals {
			args = argsWithLog
		}
		if _, err := scratchScript.wait.Strings(ctx, s.client, script.AnyLength, script.Keys{key, key}, args...); err != nil {
			return err
		}
	}
	return nil
}
