package main

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/ranking"
)

var boardsList = command{
	name:    "boards list",
	summary: "list the leaderboards with their sizes",
	details: `Lists the leaderboards with their sizes. A sharded board appears once, with its
total. A board that has only windows has no members of its own.`,
	example: "-url redis://localhost:6379",
	prefix:  optionsPrefix(boardfmt.DefaultPrefix),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		list, err := in.ListBoards(ctx, r.prefix)
		needsHints := list.IsEmpty() || !strings.HasSuffix(r.prefix, ":")
		return report{json: boardsDocument{list}, needsHints: needsHints, text: func(p *page) { printBoards(p, list, r.prefix) }}, err
	},
}

func printBoards(p *page, list inspect.BoardList, prefix string) {
	p.streamTable([]string{"NAME", "MEMBERS", "SHARDS", "WINDOWS", "OPTIONS"}, func(yield func([]string) bool) {
		for b := range list.All() {
			options := ""
			if b.NoPrefix {
				options = "NoPrefix"
			}
			if !yield([]string{b.Name, number(b.Members), unlessZero(b.Shards), unlessZero(len(b.Windows)), options}) {
				return
			}
		}
	})
	if list.IsEmpty() {
		p.say("No board has the prefix %q. %s", prefix, ownPrefixHint)
	}
	p.sayEach(list.OtherPrefixes, "Some boards have a longer prefix: add -prefix %q to see their names, windows and shards.")
}

// A boardsDocument is the JSON form of boards list.
type boardsDocument struct{ inspect.BoardList }

func (d boardsDocument) streamJSON(out *bufio.Writer) error {
	out.WriteString("{\n  \"boards\": [")
	separator := ""
	for b := range d.All() {
		out.WriteString(separator + "\n    ")
		if err := encodeJSON(out, b, "    "); err != nil {
			return err
		}
		separator = ","
	}
	if !d.IsEmpty() {
		out.WriteString("\n  ")
	}
	out.WriteString("]")
	if len(d.OtherPrefixes) > 0 {
		out.WriteString(",\n  \"other_prefixes\": ")
		if err := encodeJSON(out, d.OtherPrefixes, "  "); err != nil {
			return err
		}
	}
	out.WriteString("\n}")
	return nil
}

var boardsTop = command{
	name: "boards top", args: []string{"NAME"},
	summary: "show the best members of a board or a window",
	details: `Shows the best members of a board, and names its windows. It recognizes Dense and
EarliestFirst. Shards rank as package sharded does. Other boards rank as ByName
unless you pass -ties, because a board does not record Competition.`,
	example: "game -n 3 -window 2026-08-09",
	flags:   []string{"n", "lowest-first", "window", "ties"},
	prefix:  optionsPrefix(boardfmt.DefaultPrefix).orNoPrefix(),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		top, err := in.TopOfBoard(ctx, r.prefix, r.args[0], boardQuery(r))
		return report{json: topDocument(top), text: func(p *page) {
			printTop(p, top)
			if r.n == defaultRows && top.Members > r.n {
				p.say("Only the best %d are shown: -n shows more.", r.n)
			}
		}}, err
	},
}

// tiesRules has the values of -ties.
var tiesRules = map[string]*ranking.Ties{"byname": new(ranking.ByName), "competition": new(ranking.Competition), "dense": new(ranking.Dense)}

func boardQuery(r request) inspect.TopQuery {
	return inspect.TopQuery{N: r.n, LowestFirst: r.lowestFirst, Window: r.window, Ties: tiesRules[strings.ToLower(r.ties)]}
}

var boardsShow = command{
	name: "boards show", args: []string{"NAME", "MEMBER"},
	summary: "show the rank and the score of one member",
	details: `Shows the rank and the score of one member, on a board or in a window. It ranks as
boards top does, which also lists the windows. A board does not record
Competition, so pass -ties competition if the application uses that rule.`,
	example: "game player:alice -window 2026-W32 -ties competition",
	flags:   []string{"lowest-first", "window", "ties"},
	prefix:  optionsPrefix(boardfmt.DefaultPrefix).orNoPrefix(),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		s, err := in.StandingOnBoard(ctx, r.prefix, r.args[0], r.args[1], boardQuery(r))
		document := struct {
			inspect.BoardStanding
			Score jsonScore `json:"score"`
		}{s, jsonScore(s.Score)}
		return report{json: document, text: func(p *page) {
			printTop(p, inspect.BoardTop{
				Members: s.Members, Shards: s.Shards, Ties: s.Ties, LowestFirst: s.LowestFirst,
				Entries: []ranking.Entry{{Rank: s.Rank, Member: s.Member, Score: s.Score}},
			})
		}}, err
	},
}

func printTop(p *page, top inspect.BoardTop) {
	rows := [][]string{{"RANK", "MEMBER", "SCORE"}}
	for _, e := range top.Entries {
		rows = append(rows, []string{number(e.Rank), e.Member, score(e.Score)})
	}
	p.table(rows)
	members, order := count(top.Members, "member"), "highest"
	if top.Shards > 0 {
		members += " in " + count(top.Shards, "shard")
	}
	if top.LowestFirst {
		order = "lowest"
	}
	if top.Members > 0 {
		p.say("%s, %s first, ranked as %s.", members, order, top.Ties)
	} else if len(top.Windows) > 0 {
		p.say("The board has only windows: choose one with -window.")
	}
	rows = [][]string{{"WINDOW", "PERIOD", "MEMBERS"}}
	for _, w := range top.Windows {
		rows = append(rows, []string{w.Label, w.Period, number(w.Members)})
	}
	p.table(rows)
	for _, b := range top.Namesakes {
		p.say("Another board of this name has %s in %s.", count(b.Members, "member"), count(b.Shards, "shard"))
	}
	if top.Other != nil {
		p.say("The windows or the rule for ties may be missing here: use %s.", top.Other)
	}
}

var boardsRemove = command{
	name: "boards remove", args: []string{"NAME", "MEMBER"},
	summary: "erase a member from a board and all its windows",
	details: `Erases a member from a board, its windows and its shards, and from a merge into
them that is running. A board with another name, such as the target of a Merge,
needs a call of its own.`,
	example: "game player:mallory -apply",
	flags:   []string{"apply"},
	prefix:  optionsPrefix(boardfmt.DefaultPrefix).orNoPrefix(),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		removal, err := in.RemoveFromBoard(ctx, r.prefix, r.args[0], r.args[1], r.apply)
		if err != nil && removal.Applied {
			err = fmt.Errorf("after removing %s: %w", count(len(removal.Scores), "score"), err)
		}
		return report{json: removalDocument(removal), text: func(p *page) {
			rows := [][]string{{"KEY", "SCORE"}}
			for _, s := range removal.Scores {
				rows = append(rows, []string{s.Key, score(s.Score)})
			}
			p.table(rows)
			p.outcome(removal.Applied, "Removed", "remove", "%s of %q", count(len(removal.Scores), "score"), removal.Member)
			if removal.Spared != nil {
				p.say("Windows or shards with another prefix remain: repeat this with %s.", removal.Spared)
			}
		}}, err
	},
}

func unlessZero(n int) string {
	if n == 0 {
		return ""
	}
	return number(n)
}

// score writes all digits of a score, and an exponent only where JSON would.
func score(f float64) string {
	if abs := math.Abs(f); abs >= 1e21 || abs != 0 && abs < 1e-6 {
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

// A jsonScore is a number, or a string if it is infinite. JSON has no such number, but another program can
// write one to a board.
type jsonScore float64

func (s jsonScore) MarshalJSON() ([]byte, error) {
	if math.IsInf(float64(s), 0) {
		return strconv.AppendQuote(nil, score(float64(s))), nil
	}
	return []byte(score(float64(s))), nil
}

func topDocument(top inspect.BoardTop) any {
	type entry struct {
		ranking.Entry
		Score jsonScore `json:"score"`
	}
	entries := []entry{}
	for _, e := range top.Entries {
		entries = append(entries, entry{e, jsonScore(e.Score)})
	}
	return struct {
		inspect.BoardTop
		Entries []entry `json:"entries"`
	}{top, entries}
}

func removalDocument(removal inspect.BoardRemoval) any {
	type part struct {
		inspect.BoardScore
		Score jsonScore `json:"score"`
	}
	scores := []part{}
	for _, s := range removal.Scores {
		scores = append(scores, part{s, jsonScore(s.Score)})
	}
	return struct {
		inspect.BoardRemoval
		Scores []part `json:"scores"`
	}{removal, scores}
}
