package inspect

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"unique"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
)

// A Board is a leaderboard with its windows, or a sharded board.
type Board struct {
	Name     string        `json:"name"`
	NoPrefix bool          `json:"no_prefix,omitempty"` // such a board is found only by its windows
	Members  int           `json:"members"`             // total of all shards; 0 if the board has only windows
	Shards   int           `json:"shards,omitempty"`
	Windows  []BoardWindow `json:"windows,omitempty"`
}

// A BoardWindow is the board of one hour, day, week or month.
type BoardWindow struct {
	Period  string `json:"period"` // such as "daily"
	Label   string `json:"label"`  // such as "2026-08-09"
	Members int    `json:"members"`
}

// A BoardList is the result of ListBoards. There can be millions of boards, so it keeps 32 bytes and the
// name for each sorted set, and builds a Board only while iterating.
type BoardList struct {
	OtherPrefixes PrefixList // longer prefixes, whose windows and shards are not listed

	parts []listedPart
}

// A listedPart is a board, window or shard with its size.
type listedPart struct {
	name    string
	role    unique.Handle[partRole] // shared by many boards
	members int
}

// A partRole says which part of its board a sorted set is.
type partRole struct {
	noPrefix bool
	key      boardfmt.Key // without Board
}

// ListBoards returns the boards with the given Options.Prefix.
func (in *Inspector) ListBoards(ctx context.Context, prefix string) (BoardList, error) {
	var list BoardList
	if prefix == "" {
		return list, errors.New("the prefix is empty: boards with NoPrefix cannot be listed")
	}
	var pages [][]listedPart // One growing slice would be copied again and again.
	err := in.scan(ctx, keyscan.Escape(prefix)+"*", func(keys []string) error {
		for _, key := range keys {
			if k, ok := boardfmt.Parse(key, prefix); ok && k.Prefix != prefix {
				list.OtherPrefixes.add(k.Prefix)
			}
		}
		parts := boardParts(keys, prefix)
		for _, part := range parts {
			if !strings.HasPrefix(part.Board, prefix) { // The scan cannot find a board with NoPrefix itself.
				parts = append(parts, boardfmt.Key{Prefix: prefix, Board: part.Board})
			}
		}
		sizes := make(map[boardfmt.Key]int, len(parts))
		err := in.measureBoards(ctx, parts, sizes)
		pages = append(pages, listParts(sizes))
		return err
	})
	if err != nil {
		return BoardList{}, err
	}
	list.parts = sortParts(slices.Concat(pages...))
	return list, nil
}

func listParts(sizes map[boardfmt.Key]int) []listedPart {
	parts := make([]listedPart, 0, len(sizes))
	for key, members := range sizes {
		name, hasPrefix := strings.CutPrefix(key.Board, key.Prefix)
		key.Board = ""
		parts = append(parts, listedPart{strings.Clone(name), unique.Make(partRole{!hasPrefix, key}), members})
	}
	return parts
}

// sortParts sorts parts by name, and removes those that the scan has returned twice.
func sortParts(parts []listedPart) []listedPart {
	slices.SortFunc(parts, func(x, y listedPart) int {
		if x.name != y.name {
			return cmp.Compare(x.name, y.name)
		}
		switch a, b := x.role.Value(), y.role.Value(); {
		case a.noPrefix == b.noPrefix:
			return compareBoardParts(a.key, b.key)
		case a.noPrefix:
			return -1
		}
		return 1
	})
	return slices.CompactFunc(parts, func(x, y listedPart) bool { return x.name == y.name && x.role == y.role })
}

// IsEmpty reports whether the list has no board.
func (l BoardList) IsEmpty() bool { return len(l.parts) == 0 }

// All yields the boards in the order of their names, each with its windows or the total of its shards.
func (l BoardList) All() iter.Seq[Board] {
	return func(yield func(Board) bool) {
		var b Board
		for i, part := range l.parts {
			role := part.role.Value()
			if i == 0 || part.name != b.Name || role.noPrefix != b.NoPrefix || role.key.Shards != b.Shards {
				if i > 0 && !yield(b) {
					return
				}
				b = Board{Name: part.name, NoPrefix: role.noPrefix, Shards: role.key.Shards}
			}
			if w := role.key.Window; w.Kind == "" {
				b.Members += part.members
			} else {
				b.Windows = append(b.Windows, BoardWindow{w.Kind, w.Label, part.members})
			}
		}
		if !l.IsEmpty() {
			yield(b)
		}
	}
}
