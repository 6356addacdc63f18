package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// A TopQuery selects the rows of TopOfBoard. StandingOnBoard takes it too, and ignores N.
type TopQuery struct {
	N           int
	LowestFirst bool
	Ties        *ranking.Ties // nil for the rule that the board records

	// Window is a label such as "2026-08-09", or "" for the board itself. It may follow its period, as in
	// "weekly:2026-08-09". That selects the week if a day has the same label.
	Window string
}

// A BoardTop is the best entries of a board or of one of its windows.
type BoardTop struct {
	Name        string          `json:"name"`
	Window      string          `json:"window,omitempty"` // such as "daily:2026-08-09"
	Members     int             `json:"members"`
	Shards      int             `json:"shards,omitempty"`
	Ties        string          `json:"ties"` // the name of the constant, such as "Dense"
	LowestFirst bool            `json:"lowest_first"`
	Entries     []ranking.Entry `json:"entries"`

	// The remaining fields are set only if the query names no window.
	Windows   []BoardWindow `json:"windows,omitempty"`
	Namesakes []Board       `json:"namesakes,omitempty"` // sharded boards with the same name, which are not shown
	Other     *BoardName    `json:"other,omitempty"`     // name under which the same key has windows, shards or companions
}

// TopOfBoard returns the best entries of a board. An empty prefix means NoPrefix. A board that has only
// windows has no entries. EarliestFirst records its order, so such a board is ranked lowest first
// without being asked.
func (in *Inspector) TopOfBoard(ctx context.Context, prefix, name string, q TopQuery) (BoardTop, error) {
	b, err := in.namedBoard(prefix, name)
	if err != nil {
		return BoardTop{}, err
	}
	if q.N < 1 {
		return BoardTop{}, fmt.Errorf("n is %d, must be at least 1", q.N)
	}
	top, part := BoardTop{Name: name}, b.whole()
	if q.Window != "" {
		part, top.Members, err = b.window(ctx, q.Window)
		top.Window = part.Window.Name()
	} else {
		err = b.describe(ctx, &top)
	}
	if err != nil {
		return BoardTop{}, err
	}
	part.Shards = top.Shards
	board, err := b.ranked(ctx, part, q)
	if err != nil {
		return top, err
	}
	top.Ties, top.LowestFirst = tiesNames[board.ties], board.order == ranking.LowestFirst
	top.Entries, err = board.Top(ctx, q.N)
	return top, err
}

// describe sets the size, the shards and the windows of the board.
func (b namedBoard) describe(ctx context.Context, top *BoardTop) error {
	survey, err := b.survey(ctx)
	if err != nil {
		return err
	}
	top.Other = survey.other
	boards := slices.Collect(BoardList{parts: sortParts(listParts(survey.sizes))}.All())
	if len(boards) == 0 {
		return survey.explain(fmt.Errorf("board %q: %w", b.name, ErrNotFound))
	}
	top.Windows = boards[0].Windows // the board without shards sorts first
	shown := max(0, slices.IndexFunc(boards, func(b Board) bool { return b.Members > 0 }))
	top.Members, top.Shards = boards[shown].Members, boards[shown].Shards
	top.Namesakes = append(top.Namesakes, boards[shown+1:]...)
	return nil
}

// window returns the window with a label, and its size.
func (b namedBoard) window(ctx context.Context, label string) (boardfmt.Key, int, error) {
	var parts []boardfmt.Key
	for _, kind := range boardfmt.Kinds {
		part := b.whole()
		part.Window = boardfmt.Window{Kind: kind, Label: strings.TrimPrefix(label, kind+":")}
		if _, ok := part.Window.Begin(); ok {
			parts = append(parts, part)
		}
	}
	if len(parts) == 0 {
		return boardfmt.Key{}, 0, fmt.Errorf("the window is %q, must be a label such as 2026-08-09T11:00, 2026-08-09, 2026-W32 or 2026-08", label)
	}
	sizes := map[boardfmt.Key]int{}
	if err := b.in.measureBoards(ctx, parts, sizes); err != nil {
		return boardfmt.Key{}, 0, err
	}
	for _, part := range parts {
		if sizes[part] > 0 {
			return part, sizes[part], nil
		}
	}
	survey := b.glance(ctx)
	return boardfmt.Key{}, 0, survey.explain(fmt.Errorf("window %q of board %q: %w; boards top NAME, without -window, lists the windows", label, b.name, ErrNotFound))
}

var tiesNames = map[ranking.Ties]string{
	ranking.ByName: "ByName", ranking.Competition: "Competition", ranking.Dense: "Dense", ranking.EarliestFirst: "EarliestFirst",
}

// A reader is a Leaderboard of package ranking or sharded.
type reader interface {
	Top(ctx context.Context, n int) ([]ranking.Entry, error)
	Get(ctx context.Context, member string) (ranking.Standing, error)
}

// A rankedBoard is an open board with the rules by which it ranks.
type rankedBoard struct {
	reader
	ties  ranking.Ties
	order ranking.Order
}

// ranked opens the board, a window, or all shards if part.Shards is set. It fails if the query contradicts
// what the board records. A board that records no rule for ties can be ranked by any.
func (b namedBoard) ranked(ctx context.Context, part boardfmt.Key, q TopQuery) (_ rankedBoard, err error) {
	opts := ranking.Options{Ties: ranking.Competition} // the only rule of package sharded
	if part.Shards == 0 {
		if opts, err = b.storedOptions(ctx, part.Window); err != nil {
			return rankedBoard{}, err
		}
	}
	if q.LowestFirst {
		if opts.Ties == ranking.EarliestFirst && opts.Order == ranking.HighestFirst {
			return rankedBoard{}, fmt.Errorf("board %q was written with EarliestFirst and HighestFirst, so it cannot be ranked lowest first", b.name)
		}
		opts.Order = ranking.LowestFirst
	}
	if q.Ties != nil {
		if opts.Ties != ranking.ByName && opts.Ties != *q.Ties {
			return rankedBoard{}, fmt.Errorf("board %q ranks ties as %s, which contradicts %s: omit -ties", b.name, tiesNames[opts.Ties], tiesNames[*q.Ties])
		}
		opts.Ties = *q.Ties
	}
	board := rankedBoard{ties: opts.Ties, order: opts.Order}
	if part.Shards > 0 {
		board.reader, err = sharded.New(b.in.Client, b.name, part.Shards, &sharded.Options{Prefix: b.prefix, Order: opts.Order, Timeout: timeout})
	} else {
		board.reader, err = b.open(ctx, part, opts)
	}
	return board, err
}

// boardKey reports whether a key belongs to package ranking, and whether it is always written with a TTL.
func boardKey(key, prefix string) (ours, needsTTL bool) {
	k, ok := boardfmt.Parse(key, prefix)
	return ok, ok && k.NeedsTTL
}
