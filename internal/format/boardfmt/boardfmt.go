// Package boardfmt names the Redis keys of leaderboards, and parses such names. Packages ranking and
// sharded write these keys, and the redispatterns CLI finds them.
//
// The board "game" with the default prefix has keys such as these:
//
//	ranking:game                                    the board
//	ranking:~scores:{ranking:game}                  its companion with the role "scores"
//	ranking:~daily:{ranking:game}:2026-08-09        its window of the kind "daily" with a label
//	ranking:~dailyscores:{ranking:game}:2026-08-09  the companion of that window
//	ranking:~shard:16:{50}:game                     one of 16 shards; the tag 50 selects its slot
//
// Names are stored data and never change. All keys of a board lie in its slot, except shards. A shard is
// a board of its own, whose prefix ends before the name.
//
// It may import rediskey, and sends no commands.
package boardfmt

import (
	"fmt"
	"strings"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// DefaultPrefix is the default of Options.Prefix. The companions of a board with NoPrefix have it too.
const DefaultPrefix = "ranking:"

// These roles of companions reveal the rule for ties.
const (
	Scores      = "scores"  // score index, for Dense
	TiePrefixes = "numbers" // hash of tie prefixes, for EarliestFirst
)

// The first byte of a tie prefix shows which Order wrote it. ranking/lua/include/change.lua has an example
// of a whole prefix.
const (
	HighestFirstMark = 0x00
	LowestFirstMark  = 0xff
)

// Keys names the keys that belong to one board.
type Keys struct {
	prefix, board string
	tagged        string // board with a hash tag for its slot
}

// KeysOf returns the Keys of the board that is stored under the given key.
func KeysOf(prefix, board string) Keys {
	before, after := rediskey.Tag(board)
	return Keys{prefix, board, before + board + after}
}

// IsTaggedByNumber reports whether the key of the board cannot be a hash tag, because it has a stray }. Its
// companions then have a number with the same slot as their tag.
func (k Keys) IsTaggedByNumber() bool { return len(k.tagged) > len(k.board)+len("{}") }

// Members returns the key of the sorted set that has the members of a window.
func (k Keys) Members(w Window) string {
	if w == (Window{}) {
		return k.board
	}
	return k.Companion(w, "")
}

// Companion returns the key with the given role that belongs to a window.
func (k Keys) Companion(w Window, role string) string {
	if w.Label == "" {
		return k.prefix + "~" + w.Kind + role + ":" + k.tagged
	}
	return k.prefix + "~" + w.Kind + role + ":" + k.tagged + ":" + w.Label
}

// ShardPrefix returns the prefix of one of n shards. The number is part of it, so that boards with
// different numbers do not mix.
func ShardPrefix(prefix string, n int, tag string) string {
	return fmt.Sprintf("%s~shard:%d:{%s}:", prefix, n, tag)
}

// untag returns the key of the board that has the given tagged form, or "".
func untag(tagged string) string {
	_, afterTag, _ := strings.Cut(tagged, "}")
	for _, board := range []string{strings.TrimSuffix(strings.TrimPrefix(tagged, "{"), "}"), afterTag, tagged} {
		if KeysOf("", board).tagged == tagged {
			return board
		}
	}
	return ""
}
