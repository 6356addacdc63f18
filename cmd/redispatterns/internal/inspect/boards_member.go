package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/ranking"
)

// A BoardStanding is the position of one member on a board or in one of its windows.
type BoardStanding struct {
	Name        string  `json:"name"`
	Window      string  `json:"window,omitempty"` // such as "daily:2026-08-09"
	Members     int     `json:"members"`
	Shards      int     `json:"shards,omitempty"`
	Ties        string  `json:"ties"` // the name of the constant, such as "Dense"
	LowestFirst bool    `json:"lowest_first"`
	Rank        int     `json:"rank"`
	Member      string  `json:"member"`
	Score       float64 `json:"score"`
}

// StandingOnBoard returns the rank that TopOfBoard gives a member. It does not list the board's windows, so it
// scans only if the board is not where its name says, and then within the budget of a hint.
func (in *Inspector) StandingOnBoard(ctx context.Context, prefix, name, member string, q TopQuery) (BoardStanding, error) {
	b, err := in.namedBoard(prefix, name)
	if err != nil {
		return BoardStanding{}, err
	}
	result := BoardStanding{Name: name, Member: member}
	var part boardfmt.Key
	if q.Window != "" {
		part, _, err = b.window(ctx, q.Window)
		result.Window = part.Window.Name()
	} else {
		part, err = b.locate(ctx)
	}
	if err != nil {
		return result, err
	}
	board, err := b.ranked(ctx, part, q)
	if err != nil {
		return result, err
	}
	standing, err := board.Get(ctx, member)
	if errors.Is(err, ranking.ErrNotFound) {
		return result, fmt.Errorf("member %q of board %q: %w", member, name, ErrNotFound)
	}
	result.Ties, result.LowestFirst, result.Shards = tiesNames[board.ties], board.order == ranking.LowestFirst, part.Shards
	result.Rank, result.Score, result.Members = standing.Rank, standing.Score, standing.Total
	return result, err
}

// locate returns the board itself if it has members, or else a part that has the number of its shards.
func (b namedBoard) locate(ctx context.Context) (boardfmt.Key, error) {
	part := b.whole()
	size := redis.NewIntCmd(ctx, "zcard", b.key)
	marker := redis.NewStringCmd(ctx, "get", boardfmt.KeysOf(b.prefix, b.key).Companion(boardfmt.Window{}, "shards"))
	if err := b.in.pipeline(ctx, b.key, size, marker); err != nil {
		return part, err
	}
	if size.Val() > 0 {
		return part, b.checkPrefix(ctx)
	}
	// ranking/sharded/layout.go describes the marker.
	if part.Shards, _ = strconv.Atoi(strings.TrimSuffix(marker.Val(), "?")); part.Shards > 0 && !b.noPrefix {
		return part, nil
	}
	// Shards that the upgrade command has converted have no marker until their next write.
	survey := b.glance(ctx)
	slices.SortFunc(survey.named, compareBoardParts)
	if i := slices.IndexFunc(survey.named, func(k boardfmt.Key) bool { return k.Shards > 0 }); i >= 0 {
		part.Shards = survey.named[i].Shards
		return part, nil
	}
	err := fmt.Errorf("board %q: %w", b.name, ErrNotFound)
	if len(survey.named) > 0 {
		return part, fmt.Errorf("%w; it has only windows, so choose one with -window; boards top NAME lists them", err)
	}
	return part, survey.explain(err)
}

// checkPrefix returns an error if the board records its rule for ties under another prefix, where storedOptions
// would miss it. It tries the prefixes that end at a colon of the key. Their companions are all in one slot.
func (b namedBoard) checkPrefix(ctx context.Context) error {
	const maxCandidates = 10
	candidates := []string{b.prefix}
	for i := 1; i < len(b.key) && len(candidates) < maxCandidates; i++ {
		if b.key[i-1] == ':' && b.key[:i] != b.prefix {
			candidates = append(candidates, b.key[:i])
		}
	}
	if len(candidates) == 1 {
		return nil
	}
	for _, prefix := range candidates {
		other := b
		other.prefix = prefix
		switch opts, err := other.storedOptions(ctx, boardfmt.Window{}); {
		case err != nil && !isDenied(err):
			return err
		case opts.Ties == ranking.ByName:
		case prefix == b.prefix:
			return nil
		default:
			return fmt.Errorf("the board records its rule for ties under another prefix: use %s", BoardName{b.key[len(prefix):], prefix})
		}
	}
	return nil
}
