package ranking

import (
	"cmp"
	"strings"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
)

// ranker returns a function that turns consecutive rows into entries, best first. The position of the
// first row counts from 0, its rank from 1.
//
// With ByName and EarliestFirst, a rank is the position in the sorted set. With Competition it is the
// number of better members plus one, and with Dense that of better scores plus one. So Redis counts only
// for the first row of a page, and the ranks of the others follow from it.
func (s *store) ranker(position, rank int) func(member string, score float64) Entry {
	ties, first, last := s.options.Ties, true, 0.0
	return func(member string, score float64) Entry {
		position++
		switch {
		case first: // Redis has ranked it
		case ties == ByName || ties == EarliestFirst:
			rank = position
		case score == last: // a tie shares the rank
		case ties == Dense:
			rank++
		default:
			rank = position
		}
		first, last = false, score
		return Entry{Rank: rank, Member: member, Score: score + 0} // adding 0 turns -0 into 0
	}
}

// tiePrefixLength is the length of a tie prefix, which orders equal scores with EarliestFirst. See prelude.lua.
const tiePrefixLength = 10

// memberOf returns the member that is stored under the given name, without its tie prefix. It reports
// false if the name is ambiguous, so that a script must look it up in the hash of tie prefixes.
func (s *store) memberOf(name string) (member string, ok bool) {
	if len(name) <= tiePrefixLength || (name[0] != boardfmt.HighestFirstMark && name[0] != boardfmt.LowestFirstMark) {
		return name, true
	}
	hasDigits := !strings.ContainsFunc(name[1:tiePrefixLength], func(r rune) bool { return r < '0' || r > 'o' })
	orderByte := [...]byte{HighestFirst: boardfmt.HighestFirstMark, LowestFirst: boardfmt.LowestFirstMark}[s.options.Order]
	if s.options.Ties == EarliestFirst && name[0] == orderByte {
		return name[tiePrefixLength:], hasDigits
	}
	return name, !hasDigits
}

// compareScores is negative if x is better than y.
func (s *store) compareScores(x, y float64) int {
	if s.options.Order == HighestFirst {
		return cmp.Compare(y, x)
	}
	return cmp.Compare(x, y)
}
