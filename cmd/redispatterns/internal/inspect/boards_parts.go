package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/ranking"
)

// A part of a board is a sorted set with members: the board itself, a window or a shard. This file finds
// parts, and opens them with package ranking.

// boardParts returns the keys that can be parts of boards with exactly this prefix.
func boardParts(keys []string, prefix string) (parts []boardfmt.Key) {
	for _, key := range keys {
		if part, ok := boardfmt.Parse(key, prefix); ok && part.Board != "" && part.Prefix == prefix {
			parts = append(parts, part)
		}
	}
	return parts
}

func boardPartKey(part boardfmt.Key) string {
	if part.Shards > 0 {
		return part.ShardPrefix + strings.TrimPrefix(part.Board, part.Prefix)
	}
	return boardfmt.KeysOf(part.Prefix, part.Board).Members(part.Window)
}

// compareBoardParts sorts each board before its windows, and those before its shards.
func compareBoardParts(x, y boardfmt.Key) int {
	return cmp.Or(
		cmp.Compare(x.Board, y.Board), cmp.Compare(x.Shards, y.Shards),
		cmp.Compare(slices.Index(boardfmt.Kinds, x.Window.Kind), slices.Index(boardfmt.Kinds, y.Window.Kind)),
		cmp.Compare(x.Window.Label, y.Window.Label), cmp.Compare(x.ShardPrefix, y.ShardPrefix),
	)
}

// measureBoards enters the number of members of each part into sizes. It leaves out keys that do not exist
// or are not sorted sets.
func (in *Inspector) measureBoards(ctx context.Context, parts []boardfmt.Key, sizes map[boardfmt.Key]int) error {
	if len(parts) == 0 {
		return nil
	}
	cmds := make([]redis.Cmder, len(parts))
	for i, part := range parts {
		cmds[i] = redis.NewIntCmd(ctx, "zcard", boardPartKey(part))
	}
	if err := in.pipeline(ctx, boardPartKey(parts[0]), cmds...); err != nil {
		return err
	}
	for i, cmd := range cmds {
		if n := cmd.(*redis.IntCmd).Val(); n > 0 {
			sizes[parts[i]] = int(n)
		}
	}
	return nil
}

// A namedBoard is the board that an operator asks for.
type namedBoard struct {
	in       *Inspector
	name     string
	noPrefix bool
	prefix   string // prefix of windows and companions, which have one even with noPrefix
	key      string
}

func (in *Inspector) namedBoard(prefix, name string) (namedBoard, error) {
	b := namedBoard{in: in, name: name, noPrefix: prefix == "", prefix: cmp.Or(prefix, boardfmt.DefaultPrefix), key: prefix + name}
	_, err := ranking.New(in.Client, name, &ranking.Options{Prefix: prefix, NoPrefix: b.noPrefix}) // New validates the name and the prefix.
	return b, err
}

// whole returns the part that is the board itself.
func (b namedBoard) whole() boardfmt.Key { return boardfmt.Key{Prefix: b.prefix, Board: b.key} }

// A BoardName is the name and the Options.Prefix with which an application opens a board. The key
// "ranking:eu:game" can be the board "eu:game" with the prefix "ranking:", or "game" with "ranking:eu:". Only
// its windows, shards and companions show which.
type BoardName struct {
	Name   string `json:"name"`
	Prefix string `json:"prefix"` // empty for NoPrefix
}

func (n BoardName) String() string {
	return fmt.Sprintf("the name %q with -prefix %q", n.Name, n.Prefix)
}

// A boardSurvey is what a scan has found of a board.
type boardSurvey struct {
	sizes     map[boardfmt.Key]int // members of the board, its windows and its shards
	confirmed bool                 // whether a key shows that the operator has the right prefix
	other     *BoardName           // another name that a key shows for the same board
	named     []boardfmt.Key       // windows and shards that a glance has met
	hintErr   error                // why a glance has ended early
}

func (s boardSurvey) isMisnamed() bool { return s.other != nil && !s.confirmed }

// explain adds the board's other name to an error, or says that there may be one.
func (s boardSurvey) explain(err error) error {
	switch {
	case s.other != nil:
		return fmt.Errorf("%w; try %s", err, s.other)
	case s.hintErr != nil:
		return fmt.Errorf("%w; the search for the board's other keys did not finish (%v), but boards top NAME searches all keys", err, s.hintErr)
	}
	return err
}

// glance is like survey within the budget of a hint. It only names the parts, and does not measure them.
func (b namedBoard) glance(ctx context.Context) (s boardSurvey) {
	s.hintErr = b.in.searchForHint(ctx, func(ctx context.Context, in *Inspector) error {
		return in.scan(ctx, b.pattern(), func(keys []string) error {
			b.noteNames(keys, &s)
			s.named = append(s.named, b.own(keys)...)
			return nil
		})
	})
	return s
}

// survey scans for the keys of b under any prefix, and changes nothing.
func (b namedBoard) survey(ctx context.Context) (s boardSurvey, err error) {
	for range maxPasses {
		s, err = b.surveyOnce(ctx)
		if !errors.Is(err, keyscan.ErrFailover) {
			break
		}
	}
	return s, err
}

func (b namedBoard) surveyOnce(ctx context.Context) (boardSurvey, error) {
	s := boardSurvey{sizes: map[boardfmt.Key]int{}}
	err := b.in.scan(ctx, b.pattern(), func(keys []string) error {
		b.noteNames(keys, &s)
		return b.in.measureBoards(ctx, b.own(keys), s.sizes)
	})
	if err != nil {
		return s, err
	}
	return s, b.in.measureBoards(ctx, []boardfmt.Key{b.whole()}, s.sizes)
}

// pattern matches the windows, shards and companions of b under any prefix.
func (b namedBoard) pattern() string {
	// A shard's key has only the name, which under a longer prefix is the end of b.name.
	lastWord := b.name[strings.LastIndexByte(b.name, ':')+1:]
	return "*~*" + keyscan.Escape(lastWord) + "*"
}

// noteNames enters into s under which names the keys show the board.
func (b namedBoard) noteNames(keys []string, s *boardSurvey) {
	for _, key := range keys {
		switch name, ok := b.nameShownBy(key); {
		// A board with NoPrefix whose name begins with "ranking:" has the keys of one with that prefix.
		case ok && (name.Name == b.name || name.Prefix == b.prefix):
			s.confirmed = true
		case ok:
			s.other = &name
		}
	}
}

// nameShownBy returns the name of the board that is stored under b.key, if key is one of its windows, shards
// or companions.
func (b namedBoard) nameShownBy(key string) (_ BoardName, ok bool) {
	prefix, _, _ := strings.Cut(key, "~")
	if strings.HasPrefix(key, b.prefix+"~") { // The prefix itself may contain a ~.
		prefix = b.prefix
	}
	part, _ := boardfmt.Parse(key, prefix)
	isPart := part.Board == b.key && (part.Window.Kind != "" || part.Shards > 0)
	isCompanion := slices.ContainsFunc([]string{boardfmt.Scores, boardfmt.TiePrefixes, "removals"}, func(role string) bool {
		return key == boardfmt.KeysOf(prefix, b.key).Companion(boardfmt.Window{}, role)
	})
	if prefix == "" || (!isPart && !isCompanion) {
		return BoardName{}, false
	}
	if name, hasPrefix := strings.CutPrefix(b.key, prefix); hasPrefix {
		return BoardName{name, prefix}, true
	}
	return BoardName{Name: b.key}, true
}

// own returns those of the keys that are windows or shards of b.
func (b namedBoard) own(keys []string) (parts []boardfmt.Key) {
	for _, part := range boardParts(keys, b.prefix) {
		key := boardPartKey(part)
		part.Board = b.key
		if boardPartKey(part) == key && (part.Shards == 0 || !b.noPrefix) {
			parts = append(parts, part)
		}
	}
	return parts
}

// storedOptions returns what the companions of a window reveal: Dense, or EarliestFirst and its order.
func (b namedBoard) storedOptions(ctx context.Context, w boardfmt.Window) (ranking.Options, error) {
	keys := boardfmt.KeysOf(b.prefix, b.key)
	tiePrefixes := keys.Companion(w, boardfmt.TiePrefixes)
	hasTiePrefixes, hasScores := redis.NewIntCmd(ctx, "exists", tiePrefixes), redis.NewIntCmd(ctx, "exists", keys.Companion(w, boardfmt.Scores))
	if err := b.in.pipeline(ctx, b.key, hasTiePrefixes, hasScores); err != nil {
		return ranking.Options{}, err
	}
	switch {
	case hasTiePrefixes.Val() > 0: // first, because a board that was switched from Dense has both
		order, err := b.recordedOrder(ctx, tiePrefixes)
		return ranking.Options{Ties: ranking.EarliestFirst, Order: order}, err
	case hasScores.Val() > 0:
		return ranking.Options{Ties: ranking.Dense}, nil
	}
	return ranking.Options{}, nil
}

// recordedOrder reads the order from the first byte of any tie prefix. If that one has just been removed, the
// result may be wrong, and package ranking then reports a mismatch.
func (b namedBoard) recordedOrder(ctx context.Context, tiePrefixes string) (ranking.Order, error) {
	text := func(args ...any) (string, error) {
		cmd := redis.NewStringCmd(ctx, args...)
		if err := b.in.pipeline(ctx, tiePrefixes, cmd); err != nil {
			return "", err
		}
		return cmd.Val(), nil
	}
	member, err := text("hrandfield", tiePrefixes)
	if err != nil {
		return 0, err
	}
	tiePrefix, err := text("hget", tiePrefixes, member)
	if tiePrefix != "" && tiePrefix[0] == boardfmt.LowestFirstMark {
		return ranking.LowestFirst, nil
	}
	return ranking.HighestFirst, err
}

// open returns a part as a Leaderboard with the Ties and the Order of opts.
func (b namedBoard) open(ctx context.Context, part boardfmt.Key, opts ranking.Options) (*ranking.Leaderboard, error) {
	opts.Timeout, opts.NoPrefix = timeout, b.noPrefix
	if !b.noPrefix {
		opts.Prefix = cmp.Or(part.ShardPrefix, b.prefix)
	}
	if part.Window.Kind == "" {
		return ranking.New(b.in.Client, b.name, &opts)
	}
	window, end, err := b.windowOf(ctx, part)
	if err != nil {
		return nil, err
	}
	windows, err := ranking.NewWindows(b.in.Client, b.name, []ranking.Window{window}, &opts)
	if err != nil {
		return nil, err
	}
	return windows.BoardBefore(window.Period, end), nil
}

// windowOf returns a Window that gives the label of part to the period that ends at the returned time. The
// application's time zone is unknown, but a label is the same in UTC.
func (b namedBoard) windowOf(ctx context.Context, part boardfmt.Key) (ranking.Window, time.Time, error) {
	begin, _ := part.Window.Begin()
	switch part.Window.Kind {
	case boardfmt.Daily:
		return ranking.Window{Period: ranking.Daily}, begin.AddDate(0, 0, 1), nil
	case boardfmt.Weekly:
		return ranking.Window{Period: ranking.Weekly, WeekStart: new(begin.Weekday())}, begin.AddDate(0, 0, 7), nil
	case boardfmt.Monthly:
		return ranking.Window{Period: ranking.Monthly}, begin.AddDate(0, 1, 0), nil
	}
	// In some zones, hours begin at half or a quarter past the hour of UTC.
	hourly, end := ranking.Window{Period: ranking.Hourly, Location: time.FixedZone("", -60*begin.Minute())}, begin.Add(time.Hour)
	turn, ok := boardfmt.NewYearWithin(begin, end)
	if !ok {
		return hourly, end, nil
	}
	rest, sizes := part, map[boardfmt.Key]int{}
	rest.Window.Label = boardfmt.Label(boardfmt.Hourly, turn)
	err := b.in.measureBoards(ctx, []boardfmt.Key{rest}, sizes)
	if sizes[rest] > 0 {
		end = turn
	}
	return hourly, end, err
}
