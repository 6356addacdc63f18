package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// convertBoard converts a board or a window together with the companion of its tie rule. The keys
// are those of the scan.
func (u *upgrader) convertBoard(ctx context.Context, b board, keys []string) (string, error) {
	targets := []string{b.newCompanion("scores"), b.newCompanion("numbers")}
	if b.isWindow() {
		targets = append(targets, b.newKey())
	}
	watched := append([]string{b.oldKey(), b.oldScores(), b.oldPacking()}, targets...)
	staged := false // whether any attempt has begun a copy
	change, err := u.transact(ctx, watched, func(tx *transaction) (string, error) {
		record, err := tx.text(ctx, b.oldPacking())
		if err != nil {
			return "", err
		}
		packing, isPacked := parsePacking(record)
		isDense, err := hasOldScores(ctx, tx, b)
		switch {
		case err != nil:
			return "", err
		case !tx.exists(b.oldKey()) && isPacked:
			return deleteOrphan(ctx, tx, b.oldPacking())
		case !tx.exists(b.oldKey()) && isDense && !b.tagged():
			return deleteOrphan(ctx, tx, b.oldScores())
		case tx.types[b.oldKey()] != typeZSet:
			return "", nil
		case !isPacked && !isDense && !isOldWindow(tx, b, keys):
			return "", b.checkName()
		case !isPacked && !isDense && u.expiresLikeABoard(tx, b):
			return "", ambiguous("it may be of format 2, because it does not expire on a whole second; if it is a window of %q, use -unmixed", b.name)
		case isPacked && isDense:
			return "", ambiguous("it has the companions of both Dense (%q) and EarliestFirst (%q)", b.oldScores(), b.oldPacking())
		}
		if i := slices.IndexFunc(targets, tx.exists); i >= 0 {
			return "", writtenByBoth(targets[i])
		}
		if err := b.checkName(); err != nil {
			return "", err
		}
		if isPacked {
			change, err := u.unpack(ctx, tx, b, packing, format2Evidence(keys, b.owner))
			staged = staged || tx.staged
			return change, err
		}
		return u.moveBoard(ctx, tx, b, isDense)
	})
	if staged && (err != nil || change == "") {
		u.removeCopy(ctx, b)
	}
	return change, err
}

func writtenByBoth(newKey string) error {
	return ambiguous("both formats have written it: %q exists", newKey)
}

// isOldWindow tells a window from a board of format 2 with a name such as "{eu}game~d:2026-12-25".
// A window always expires.
func isOldWindow(tx *transaction, b board, keys []string) bool {
	if !b.isWindow() || !b.tagged() {
		return b.isWindow()
	}
	return tx.expires[b.oldKey()] >= 0 && format2Evidence(keys, owner{b.prefix, b.name + b.oldSuffix}) == ""
}

// expiresLikeABoard reports whether a key that could be a window or a board seems to have the TTL of
// a board, which counts from the last write. A window expires at the end of its period plus Keep.
func (u *upgrader) expiresLikeABoard(tx *transaction, b board) bool {
	return b.tagged() && isFractional(tx.expires[b.oldKey()]) && !u.fractionalExpiries && !matches(u.Unmixed, b.name)
}

// isFractional reports whether a key expires, but not on a whole second.
func isFractional(expires int64) bool { return expires%1000 > 0 }

// sampleWindowExpiry notes whether a key that is certainly a window expires off the whole second. If so,
// such an expiry does not indicate a board: copying keys to another server shifts their expiry.
func (u *upgrader) sampleWindowExpiry(ctx context.Context, keys []string) error {
	for _, key := range keys {
		o, _ := split(u.Boards, key)
		if b, ok := parseBoard(u.Boards, key); (ok && b.isWindow() && !b.tagged()) || newWindow.MatchString(o.name) {
			window, err := u.read(ctx, key)
			u.fractionalExpiries = isFractional(window.expires)
			return err
		}
	}
	return nil
}

// hasOldScores reports whether b has the companion of Dense, whose members are named by their scores.
func hasOldScores(ctx context.Context, tx *transaction, b board) (bool, error) {
	if tx.types[b.oldScores()] != typeZSet {
		return false, nil
	}
	const sample = 100
	rows, err := tx.ZRangeWithScores(ctx, b.oldScores(), 0, sample-1).Result()
	for _, row := range rows {
		if named, err := strconv.ParseFloat(row.Member.(string), 64); err != nil || named != row.Score {
			return false, nil
		}
	}
	return len(rows) > 0, err
}

func deleteOrphan(ctx context.Context, tx *transaction, key string) (string, error) {
	return fmt.Sprintf("delete %q, because the board is empty", key), tx.commit(ctx, func(p redis.Pipeliner) { p.Unlink(ctx, key) })
}

// moveBoard converts a board whose content stays as it is.
func (u *upgrader) moveBoard(ctx context.Context, tx *transaction, b board, isDense bool) (string, error) {
	change := moveTo(b.newKey())
	if !b.isWindow() {
		change = fmt.Sprintf("move its distinct scores to %q", b.newCompanion("scores"))
		if err := u.checkScores(ctx, tx, b); err != nil {
			return "", err
		}
	}
	return change, tx.commit(ctx, func(p redis.Pipeliner) {
		if isDense {
			p.Rename(ctx, b.oldScores(), b.newCompanion("scores"))
		}
		if b.isWindow() {
			p.Rename(ctx, b.oldKey(), b.newKey())
			registerWindow(ctx, p, b, tx.expires[b.oldKey()])
		}
	})
}

// checkScores returns an ambiguity unless the old companion has exactly the scores of the board.
// Format 2 can remove members without creating its own companion.
func (u *upgrader) checkScores(ctx context.Context, tx *transaction, b board) error {
	stale := ambiguous("both formats have written it: %q does not match its scores", b.oldScores())
	var distinct int64
	var last float64
	err := u.eachChunk(ctx, tx, b.oldKey(), "checked", ascending, func(rows []redis.Z) error {
		from := distinct
		var want []float64
		for _, row := range rows {
			if distinct == 0 || row.Score != last {
				want, last = append(want, row.Score), row.Score
				distinct++
			}
		}
		got, err := tx.ZRangeWithScores(ctx, b.oldScores(), from, distinct-1).Result()
		if err != nil {
			return err
		}
		for i, score := range want {
			if i >= len(got) || got[i].Score != score {
				return stale
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	stored, err := tx.ZCard(ctx, b.oldScores()).Result()
	if err != nil {
		return err
	}
	if stored != distinct {
		return stale
	}
	return nil
}

// registerWindow enters a window in the index by which Windows.Remove finds it.
func registerWindow(ctx context.Context, p redis.Pipeliner, b board, expires int64) {
	if !b.isWindow() || expires < 0 {
		return
	}
	index := b.companion("windows")
	p.ZAdd(ctx, index, redis.Z{Score: float64(expires), Member: b.period + b.label})
	p.Do(ctx, "pexpireat", index, expires, "nx")
	p.Do(ctx, "pexpireat", index, expires, "gt")
}

// A readOrder is the direction in which eachChunk reads.
type readOrder int

const (
	descending readOrder = iota
	ascending
)

// eachChunk reads a sorted set in chunks, and reports its progress with the given verb. Paging by
// rank is safe, because the transaction fails if the set changes.
func (u *upgrader) eachChunk(ctx context.Context, tx *transaction, key, verb string, order readOrder, fn func([]redis.Z) error) error {
	total, err := tx.ZCard(ctx, key).Result()
	if err != nil {
		return err
	}
	read, size := tx.ZRevRangeWithScores, int64(u.chunk)
	if order == ascending {
		read = tx.ZRangeWithScores
	}
	for from := int64(0); from < total; from += size {
		rows, err := read(ctx, key, from, from+size-1).Result()
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			return redis.TxFailedErr
		}
		if err := fn(rows); err != nil {
			return err
		}
		u.progress("%q: %s %d of %d members", key, verb, min(from+size, total), total)
	}
	return nil
}
