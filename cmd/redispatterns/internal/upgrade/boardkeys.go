package upgrade

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

var (
	oldWindow   = regexp.MustCompile(`~(h:\d{4}-\d\d-\d\d-\d\d:\d\d|d:\d{4}-\d\d-\d\d|[wm]:\d{4}-\d\d)$`)
	oldTieState = regexp.MustCompile(`~[re]$`)
	oldOnce     = regexp.MustCompile(`~o([01])$`)
	oldShard    = regexp.MustCompile(`~s\{(\d+)\}(?:~o([01]))?$`)
	newWindow   = regexp.MustCompile(`^~(hourly|daily|weekly|monthly):`)
	newShard    = regexp.MustCompile(`^~shard:\d+:\{\d+\}:`)
)

// A board is a leaderboard in one sorted set, or one window of it.
type board struct {
	owner
	oldSuffix     string // "~w:2026-52"; empty unless it is a window
	period, label string // "weekly" and ":2026-W52"
}

func (b board) isWindow() bool { return b.period != "" }

func (b board) oldKey() string {
	if b.isWindow() {
		return b.oldCompanion(b.oldSuffix)
	}
	return b.key()
}

func (b board) newKey() string {
	if b.isWindow() {
		return b.newCompanion("")
	}
	return b.key()
}

// oldScores is the key of the distinct scores of a Dense board.
func (b board) oldScores() string { return b.oldCompanion(b.oldSuffix + "~r") }

// oldPacking is the key that says how an EarliestFirst board packs its scores.
func (b board) oldPacking() string { return b.oldCompanion(b.oldSuffix + "~e") }

// newCompanion returns a companion key of the board or window in format 2.
func (b board) newCompanion(kind string) string { return b.companion(b.period+kind) + b.label }

// parseBoard returns the board of a window's key, or of the companion of a tie rule.
func parseBoard(prefixes []string, key string) (b board, ok bool) {
	base := oldTieState.ReplaceAllString(key, "")
	b.oldSuffix = oldWindow.FindString(base)
	if b.oldSuffix != "" {
		base = strings.TrimSuffix(base, b.oldSuffix)
		letter, date, _ := strings.Cut(b.oldSuffix[1:], ":")
		switch letter {
		case "h":
			b.period, date = "hourly", date[:10]+"T"+date[11:]
		case "d":
			b.period = "daily"
		case "w":
			b.period, date = "weekly", date[:5]+"W"+date[5:]
		case "m":
			b.period = "monthly"
		}
		b.label = ":" + date
	}
	if base == key {
		// A plain board needs no conversion, but is reported if format 2 cannot open it.
		b.owner, ok = ownerOfKey(prefixes, key)
		return b, ok && b.name[0] == '~'
	}
	b.owner, ok = ownerOfCompanion(prefixes, base)
	return b, ok
}

// onceKey is where package ranking reads the IncrementOnce operations of format 1. There are two
// generations, "0" and "1".
func onceKey(o owner, generation string) string { return o.companion("firstonce") + ":" + generation }

func (u *upgrader) boardTasks(keys []string) (tasks []task) {
	seen := map[board]bool{}
	for _, key := range keys {
		if m := oldOnce.FindStringSubmatch(key); m != nil {
			if o, ok := ownerOfCompanion(u.Boards, strings.TrimSuffix(key, m[0])); ok {
				tasks = append(tasks, u.renameTask(o, key, onceKey(o, m[1]), typeHash))
			}
		} else if b, ok := parseBoard(u.Boards, key); ok && !seen[b] {
			seen[b] = true
			tasks = append(tasks, task{b.oldKey(), func(ctx context.Context) (string, error) { return u.convertBoard(ctx, b, keys) }})
		}
	}
	return append(tasks, u.shardTasks(keys)...)
}

// format2Evidence returns one of the sorted keys that shows that format 2 has written the board of o,
// or "".
func format2Evidence(keys []string, o owner) string {
	for _, kind := range []string{"scores", "numbers", "epoch"} {
		if _, found := slices.BinarySearch(keys, o.companion(kind)); found {
			return o.companion(kind)
		}
	}
	for _, kind := range []string{"once", "windowsonce"} {
		records := o.companion(kind) + ":"
		for i, _ := slices.BinarySearch(keys, records); i < len(keys) && strings.HasPrefix(keys[i], records); i++ {
			if !strings.Contains(keys[i][len(records):], ":") { // otherwise it belongs to a longer name
				return keys[i]
			}
		}
	}
	return ""
}
