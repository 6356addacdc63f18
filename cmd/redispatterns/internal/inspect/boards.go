package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

// A Board is a leaderboard with its windows, or a sharded board.
type Board struct {
	Name     string        `json:"name"`
	NoPrefix bool          `json:"no_prefix,omitempty"` // such a board is found only by its windows
	Members  int           `json:"members"`             // in all shards; 0 if the board has only windows
	Shards   int           `json:"shards,omitempty"`
	Windows  []BoardWindow `json:"windows,omitempty"`
}

// A BoardWindow is the board of one hour, day, week or month.
type BoardWindow struct {
	Period  string `json:"period"` // such as "daily"
	Label   string `json:"label"`  // such as "2026-08-09"
	Members int    `json:"members"`
}

// ListBoards returns the boards with the given Options.Prefix, sorted by name.
func (in *Inspector) ListBoards(ctx context.Context, prefix string) ([]Board, error) {
	if prefix == "" {
		return nil, errors.New("the prefix is empty: boards with NoPrefix cannot be listed")
	}
	sizes := map[boardfmt.Key]int{}
	err := in.scan(ctx, keyscan.Escape(prefix)+"*", func(keys []string) error {
		parts := boardParts(keys, prefix)
		for _, part := range parts {
			if !strings.HasPrefix(part.Board, prefix) { // no scan of the prefix finds the board itself
				parts = append(parts, boardfmt.Key{Prefix: prefix, Board: part.Board})
			}
		}
		return in.measureBoards(ctx, parts, sizes)
	})
	if err != nil {
		return nil, err
	}
	return groupBoards(sizes), nil
}

// groupBoards joins the windows and the shards of each board.
func groupBoards(sizes map[boardfmt.Key]int) []Board {
	boards := []Board{}
	var last boardfmt.Key
	for _, part := range slices.SortedFunc(maps.Keys(sizes), compareBoardParts) {
		if part.Board != last.Board || part.Shards != last.Shards {
			name, hasPrefix := strings.CutPrefix(part.Board, part.Prefix)
			boards = append(boards, Board{Name: name, NoPrefix: !hasPrefix, Shards: part.Shards})
		}
		last = part
		if b := &boards[len(boards)-1]; part.Window.Kind == "" {
			b.Members += sizes[part]
		} else {
			b.Windows = append(b.Windows, BoardWindow{part.Window.Kind, part.Window.Label, sizes[part]})
		}
	}
	slices.SortStableFunc(boards, func(x, y Board) int { return cmp.Compare(x.Name, y.Name) })
	return boards
}

// A TopQuery selects the rows of TopOfBoard.
type TopQuery struct {
	N           int
	LowestFirst bool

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

	// These are set only if the query names no window.
	Windows   []BoardWindow `json:"windows,omitempty"`
	Namesakes []Board       `json:"namesakes,omitempty"` // sharded boards with the same name, which are not shown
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
	top, part := BoardTop{Name: name, LowestFirst: q.LowestFirst}, b.whole()
	if q.Window != "" {
		part, top.Members, err = b.window(ctx, q.Window)
		top.Window = part.Window.Name()
	} else {
		err = b.describe(ctx, &top)
	}
	if err != nil {
		return BoardTop{}, err
	}
	if top.Shards > 0 {
		return top, b.rankShards(ctx, q.N, &top)
	}
	return top, b.rank(ctx, part, q.N, &top)
}

// describe sets the size, the shards and the windows of the board.
func (b namedBoard) describe(ctx context.Context, top *BoardTop) error {
	sizes := map[boardfmt.Key]int{}
	if err := b.in.measureBoards(ctx, []boardfmt.Key{b.whole()}, sizes); err != nil {
		return err
	}
	err := b.in.scan(ctx, b.pattern(), func(keys []string) error {
		return cmp.Or(b.checkPrefix(keys), b.in.measureBoards(ctx, b.own(keys), sizes))
	})
	if err != nil {
		return err
	}
	boards := groupBoards(sizes)
	if len(boards) == 0 {
		return fmt.Errorf("board %q: %w", b.name, ErrNotFound)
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
	return boardfmt.Key{}, 0, fmt.Errorf("window %q of board %q: %w", label, b.name, ErrNotFound)
}

func (b namedBoard) rank(ctx context.Context, part boardfmt.Key, n int, top *BoardTop) error {
	opts, err := b.storedOptions(ctx, part.Window)
	if err != nil {
		return err
	}
	if top.LowestFirst {
		if opts.Ties == ranking.EarliestFirst && opts.Order == ranking.HighestFirst {
			return fmt.Errorf("board %q was written with EarliestFirst and HighestFirst, so it cannot be ranked lowest first", b.name)
		}
		opts.Order = ranking.LowestFirst
	}
	top.LowestFirst = opts.Order == ranking.LowestFirst
	top.Ties = [...]string{ranking.ByName: "ByName", ranking.Dense: "Dense", ranking.EarliestFirst: "EarliestFirst"}[opts.Ties]
	board, err := b.open(ctx, part, opts)
	if err == nil {
		top.Entries, err = board.Top(ctx, n)
	}
	return err
}

func (b namedBoard) rankShards(ctx context.Context, n int, top *BoardTop) error {
	opts := &sharded.Options{Prefix: b.prefix, Timeout: timeout}
	if top.LowestFirst {
		opts.Order = ranking.LowestFirst
	}
	top.Ties = "Competition"
	board, err := sharded.New(b.in.Client, b.name, top.Shards, opts)
	if err == nil {
		top.Entries, err = board.Top(ctx, n)
	}
	return err
}

// A BoardRemoval lists where a member was found.
type BoardRemoval struct {
	Name    string       `json:"name"`
	Member  string       `json:"member"`
	Scores  []BoardScore `json:"scores"`
	Applied bool         `json:"applied"`
}

// A BoardScore is a member's score on a board, or in one of its windows or shards.
type BoardScore struct {
	Key    string  `json:"key"`
	Window string  `json:"window,omitempty"` // such as "daily:2026-08-09"
	Shards int     `json:"shards,omitempty"` // of the board, if the key is a shard
	Score  float64 `json:"score"`
}

// RemoveFromBoard erases a member from a board, its windows, its shards and their companions. An empty
// prefix means NoPrefix. After an error, the result has what was found until then.
//
// It scans for the windows, because a stored window need not be in the index that Windows.Remove reads.
func (in *Inspector) RemoveFromBoard(ctx context.Context, prefix, name, member string, apply bool) (BoardRemoval, error) {
	b, err := in.namedBoard(prefix, name)
	if err != nil {
		return BoardRemoval{}, err
	}
	if member == "" {
		return BoardRemoval{}, errors.New("the member is empty")
	}
	scores, boardExists := map[boardfmt.Key]float64{}, false
	erase := func(parts []boardfmt.Key) (found bool, _ error) {
		sizes := map[boardfmt.Key]int{}
		if err := in.measureBoards(ctx, parts, sizes); err != nil {
			return false, err
		}
		for part := range sizes {
			boardExists = true
			score, err := b.erase(ctx, part, member, apply)
			if err == nil {
				scores[part], found = score, true
			} else if !errors.Is(err, ranking.ErrNotFound) {
				return found, err
			}
		}
		return found && apply, nil
	}
	// The board itself comes last, because a merge of its windows could fill it again.
	err = in.sweep(ctx, b.pattern(), func(keys []string) (bool, error) {
		if err := b.checkPrefix(keys); err != nil {
			return false, err
		}
		return erase(b.own(keys))
	})
	if err == nil {
		_, err = erase([]boardfmt.Key{b.whole()})
	}

	removal := BoardRemoval{Name: name, Member: member, Scores: []BoardScore{}, Applied: apply && len(scores) > 0}
	for _, part := range slices.SortedFunc(maps.Keys(scores), compareBoardParts) {
		s := BoardScore{Key: boardPartKey(part), Shards: part.Shards, Score: scores[part]}
		if part.Window.Kind != "" {
			s.Window = part.Window.Name()
		}
		removal.Scores = append(removal.Scores, s)
	}
	switch {
	case err == nil && !boardExists:
		err = fmt.Errorf("board %q: %w", name, ErrNotFound)
	case err == nil && len(scores) == 0:
		err = fmt.Errorf("member %q of board %q: %w", member, name, ErrNotFound)
	}
	return removal, err
}

// erase returns the score of a member in one part, and with apply removes the member.
func (b namedBoard) erase(ctx context.Context, part boardfmt.Key, member string, apply bool) (float64, error) {
	// With Competition the order within a tie does not matter, so Get reads a board of any options.
	board, err := b.open(ctx, part, ranking.Options{Ties: ranking.Competition})
	if err != nil {
		return 0, err
	}
	standing, err := board.Get(ctx, member)
	if apply && (err == nil || errors.Is(err, ranking.ErrNotFound)) { // a running merge may be about to add the member
		err = cmp.Or(board.Remove(ctx, member), err)
	}
	return standing.Score, err
}

// boardKey reports whether a key belongs to package ranking, and whether it is always written with a TTL.
func boardKey(key, prefix string) (ours, needsTTL bool) {
	k, ok := boardfmt.Parse(key, prefix)
	return ok, ok && k.NeedsTTL
}
