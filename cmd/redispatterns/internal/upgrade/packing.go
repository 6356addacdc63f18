package upgrade

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// A packing says how format 1 stored an EarliestFirst board: as score·2^bits + tick, where the tick
// is the time of the write. On a descending board, ticks count down from 2^bits − 1.
type packing struct {
	since, until, resolution int64 // milliseconds
	bits                     int
	lowestFirst              bool // order given by the operator, because format 1 does not store it
}

func parsePacking(record string) (p packing, ok bool) {
	_, err := fmt.Sscanf(record, "%d:%d:%d:%d", &p.since, &p.until, &p.resolution, &p.bits)
	return p, err == nil && p.since < p.until && p.resolution > 0 && p.bits >= 0 && p.bits <= 52
}

func (p packing) maxTick() int64 { return 1<<p.bits - 1 }

func (p packing) unpack(stored float64) (score, tick int64) {
	score, tick = int64(stored)>>p.bits, int64(stored)&p.maxTick()
	if !p.lowestFirst {
		tick = p.maxTick() - tick
	}
	return score, tick
}

func (p packing) order() string {
	if p.lowestFirst {
		return "lowest first"
	}
	return "highest first"
}

// bestFirst returns the order in which the best member is read first.
func (p packing) bestFirst() readOrder {
	if p.lowestFirst {
		return ascending
	}
	return descending
}

// clockSlack is how far the clock of Redis may have been set back, by a failover for example.
const clockSlack = time.Minute

// A scoreCheck looks for signs that a board has the other order, or plain scores among the packed ones.
// Every integer can be unpacked, so the signs are implausible times.
type scoreCheck struct {
	packing
	latest  sample
	first   []string // the best three members with their scores
	nonzero bool     // whether any score is not 0

	// A small plain score unpacks to an early time, with the score 0 if the lowest is first and −1
	// otherwise. These are the earliest members with that score and with any other.
	earliestSmall, earliestOther sample
}

// A sample is a member and its tick. The zero value is none: members are never empty.
type sample struct {
	member string
	tick   int64
}

func (s *scoreCheck) add(member string, stored float64) error {
	if stored != math.Trunc(stored) || math.Abs(stored) > 1<<53 {
		return ambiguous("both formats have written it: %q has the plain score %v", member, stored)
	}
	score, tick := s.unpack(stored)
	if len(s.first) < 3 {
		s.first = append(s.first, fmt.Sprintf("%q %d", member, score))
	}
	s.nonzero = s.nonzero || score != 0
	earliest := &s.earliestOther
	if (s.lowestFirst && score == 0) || (!s.lowestFirst && score == -1) {
		earliest = &s.earliestSmall
	}
	if earliest.member == "" || tick < earliest.tick {
		*earliest = sample{member, tick}
	}
	if tick >= s.latest.tick {
		s.latest = sample{member, tick}
	}
	return nil
}

// preview returns a clause with the first members as they will read after the conversion.
func (s *scoreCheck) preview() string {
	if len(s.first) == 0 {
		return ""
	}
	return "; converted, it begins with " + strings.Join(s.first, ", ")
}

// checkTimes returns an ambiguity if a member was written at an impossible time.
func (s *scoreCheck) checkTimes(now time.Time) error {
	end := min(now.Add(clockSlack).UnixMilli(), s.until-1)
	if s.latest.tick > (end-s.since)/s.resolution {
		return ambiguous("read as %s, %q has an impossible time: either -lowest-first is wrong, or both formats have written the board",
			s.order(), s.latest.member)
	}
	return nil
}

// checkSmall returns an ambiguity if a value that could be a plain score unpacks to a time
// before all other members, or if all values could be plain scores. Plain scores below 2^bits all
// unpack to 0.
func (s *scoreCheck) checkSmall() error {
	small, other := s.earliestSmall, s.earliestOther
	lead := (other.tick - small.tick) * s.resolution
	if small.member != "" && (other.member == "" || lead > clockSlack.Milliseconds()) {
		return ambiguous("%q seems to have a plain score; if format 2 has never written the board, use -unmixed", small.member)
	}
	if !s.nonzero {
		return ambiguous("all its scores would become 0, so they seem to be plain; if they are really 0, use -unmixed")
	}
	return nil
}

// A tiePrefixer gives members the tie prefixes of format 2. It must see them best first.
type tiePrefixer struct {
	lowestFirst       bool
	score, next       int64 // score and next position of the current tie
	members, prefixed int64
}

// prefixFor returns the ten bytes that sort a member behind the earlier ones of its tie. The first of
// a tie needs none, unless its name begins like a tie prefix.
func (n *tiePrefixer) prefixFor(member string, score int64) string {
	prefix, step := []byte("\x00ooooooooo"), int64(-1)
	if n.lowestFirst {
		prefix, step = []byte("\xff000000000"), 1
	}
	n.members++
	if n.members == 1 || score != n.score {
		n.score, n.next = score, 0
		if member == "" || member[0] != prefix[0] {
			return ""
		}
	}
	const base = 'o' - '0' + 1
	for i, rest := len(prefix)-1, n.next; rest > 0; i, rest = i-1, rest/base {
		prefix[i] += byte(step * (rest % base))
	}
	n.next++
	n.prefixed++
	return string(prefix)
}
