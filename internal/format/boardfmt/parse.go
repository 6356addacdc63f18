package boardfmt

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Key is the parsed name of a Redis key.
type Key struct {
	// Prefix is Options.Prefix of the key's board. It is longer than the one given to Parse if the key
	// shows that.
	Prefix string

	// Board is the key of the board whose members this key holds: all of them, or those of a window or a
	// shard. It is empty for a companion.
	Board  string
	Window Window

	Shards      int    // number of shards of the board, if the key is a shard
	ShardPrefix string // the prefix of that shard as a board of its own

	// NeedsTTL is true if the key is always written with a TTL. Other keys may have one.
	NeedsTTL bool
}

var (
	shardPart = regexp.MustCompile(`^~shard:(\d{1,4}):\{\d+\}:`)

	// permanentRoles can live as long as their board. A draft has no TTL if the ACL denies PERSIST.
	permanentRoles = []string{Scores, TiePrefixes, "draft", "shards", "union"}

	expiringRoles = []string{
		"drafted", "epoch", "firstonce", "once", "removals", "staged", "upgrade", "upgradenumbers", "version", "windows", "windowsonce",
	}
)

// Parse parses the name of a key. It reports false unless the key is a board or a companion below the prefix.
// Any key can be a board by its name, so only its type proves that it is one.
func Parse(key, prefix string) (Key, bool) {
	name, ok := strings.CutPrefix(key, prefix)
	if !ok || name == "" {
		return Key{}, false
	}
	if name[0] == '~' {
		return parseSpecial(key, prefix)
	}
	// A companion repeats its prefix, which distinguishes it from a board with a ~ in its name.
	if i := strings.Index(name, "~"); i >= 0 {
		longer, rest := prefix+name[:i], name[i:]
		if k, ok := parseSpecial(key, longer); ok && (strings.Contains(rest, longer) || shardPart.MatchString(rest)) {
			return k, true
		}
	}
	return Key{Prefix: prefix, Board: key}, true
}

// parseSpecial parses a key that has a ~ after its prefix.
func parseSpecial(key, prefix string) (Key, bool) {
	special := key[len(prefix):]
	if m := shardPart.FindStringSubmatch(special); m != nil {
		name, shardPrefix := special[len(m[0]):], prefix+m[0]
		if name == "" {
			return Key{}, false
		}
		if name[0] == '~' {
			companion, ok := parseSpecial(key, shardPrefix)
			return Key{Prefix: prefix, NeedsTTL: companion.NeedsTTL}, ok
		}
		shards, _ := strconv.Atoi(m[1])
		return Key{Prefix: prefix, Board: prefix + name, Shards: shards, ShardPrefix: shardPrefix}, true
	}
	role, rest, ok := strings.Cut(special[len("~"):], ":")
	if !ok {
		return Key{}, false
	}
	for _, kind := range Kinds {
		if role == kind {
			board, w := cutLabel(kind, rest)
			return Key{Prefix: prefix, Board: board, Window: w, NeedsTTL: true}, board != ""
		}
		if own, ok := strings.CutPrefix(role, kind); ok {
			return Key{Prefix: prefix, NeedsTTL: true}, slices.Contains(permanentRoles, own) || slices.Contains(expiringRoles, own)
		}
	}
	expires := slices.Contains(expiringRoles, role)
	return Key{Prefix: prefix, NeedsTTL: expires}, expires || slices.Contains(permanentRoles, role)
}

// cutLabel splits a text such as "{ranking:game}:2026-08-09" into the key of the board and the window. Both
// can contain colons, so it tries each colon near the end.
func cutLabel(kind, text string) (board string, _ Window) {
	for i := max(0, len(text)-len(layouts[Hourly])-1); i < len(text); i++ {
		if text[i] != ':' {
			continue
		}
		w := Window{kind, text[i+1:]}
		if _, ok := w.Begin(); ok {
			return untag(text[:i]), w
		}
	}
	return "", Window{}
}
