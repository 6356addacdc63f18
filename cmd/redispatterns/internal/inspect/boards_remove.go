package inspect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/ranking"
)

// A BoardRemoval lists where a member was found.
type BoardRemoval struct {
	Name    string       `json:"name"`
	Member  string       `json:"member"`
	Scores  []BoardScore `json:"scores"`
	Applied bool         `json:"applied"`
	Spared  *BoardName   `json:"spared,omitempty"` // board with the same key, whose windows and shards remain
}

// A BoardScore is a member's score on a board, or in one of its windows or shards.
type BoardScore struct {
	Key    string  `json:"key"`
	Window string  `json:"window,omitempty"` // such as "daily:2026-08-09"
	Shards int     `json:"shards,omitempty"` // number of shards of the board, if the key is one of them
	Score  float64 `json:"score"`
}

// RemoveFromBoard erases a member from a board, its windows, its shards and their companions. An empty
// prefix means NoPrefix. If the application opens the board with another prefix, RemoveFromBoard fails before
// it changes anything. After a later error, the result has what was found until then.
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
	survey, err := b.survey(ctx)
	if err != nil {
		return BoardRemoval{}, err
	}
	if survey.isMisnamed() {
		return BoardRemoval{}, fmt.Errorf("nothing was changed, because the board's windows or other keys have another prefix: use %s", survey.other)
	}
	e := eraser{board: b, member: member, apply: apply, scores: map[boardfmt.Key]float64{}}
	err = e.run(ctx, slices.Collect(maps.Keys(survey.sizes)))

	removal := BoardRemoval{Name: name, Member: member, Scores: []BoardScore{}, Applied: apply && len(e.scores) > 0, Spared: survey.other}
	for _, part := range slices.SortedFunc(maps.Keys(e.scores), compareBoardParts) {
		s := BoardScore{Key: boardPartKey(part), Shards: part.Shards, Score: e.scores[part]}
		if part.Window.Kind != "" {
			s.Window = part.Window.Name()
		}
		removal.Scores = append(removal.Scores, s)
	}
	switch {
	case err != nil:
		return removal, err
	case len(survey.sizes) == 0 && len(e.scores) == 0:
		return removal, fmt.Errorf("board %q: %w", name, ErrNotFound)
	case len(e.scores) == 0:
		return removal, survey.explain(fmt.Errorf("member %q of board %q: %w", member, name, ErrNotFound))
	}
	return removal, nil
}

// An eraser removes one member from the parts of a board.
type eraser struct {
	board  namedBoard
	member string
	apply  bool
	scores map[boardfmt.Key]float64 // where the member was found
}

// run erases the member from the given parts. It then searches again until no part has the member, because a
// merge can have copied the member from one part to another, and a scan can miss a key that moves.
func (e *eraser) run(ctx context.Context, parts []boardfmt.Key) error {
	b := e.board
	if _, err := e.eraseFrom(ctx, parts); err != nil || !e.apply {
		return err
	}
	for range maxPasses {
		// The sources no longer have the member, so a merge that is told now cannot stage it again.
		if err := e.tellMerges(ctx); err != nil {
			return err
		}
		survey, err := b.survey(ctx)
		if err != nil {
			return err
		}
		found, err := e.eraseFrom(ctx, slices.Collect(maps.Keys(survey.sizes)))
		if err != nil || !found {
			return err
		}
	}
	return errKeysLeft
}

// eraseFrom notes the member's scores in the parts, and removes them if e.apply is set.
func (e *eraser) eraseFrom(ctx context.Context, parts []boardfmt.Key) (found bool, _ error) {
	for _, part := range parts {
		// With Competition the order within a tie does not matter, so Get reads a board of any options.
		board, err := e.board.open(ctx, part, ranking.Options{Ties: ranking.Competition})
		if err != nil {
			return found, err
		}
		standing, err := board.Get(ctx, e.member)
		if errors.Is(err, ranking.ErrNotFound) {
			continue
		}
		if err != nil {
			return found, err
		}
		if e.apply {
			if err := board.Remove(ctx, e.member); err != nil {
				return found, err
			}
		}
		e.scores[part], found = standing.Score, true
	}
	return found, nil
}

// tellMerges removes the member from the target of each running large merge, which may have staged the member.
// A scan cannot find these targets, because the key of a new one does not exist until its merge ends. They are
// in the log that ranking/lua/include/removals.lua describes.
func (e *eraser) tellMerges(ctx context.Context) error {
	b := e.board
	log := boardfmt.KeysOf(b.prefix, b.key).Companion(boardfmt.Window{}, "removals")
	merges := redis.NewStringSliceCmd(ctx, "zrangebyscore", log, "-inf", "(0", "limit", 0, keyscan.Count)
	if err := b.in.pipeline(ctx, log, merges); err != nil {
		return err
	}
	for _, merge := range merges.Val() {
		_, window, _ := strings.Cut(merge, "@")
		target := b.whole()
		target.Window = boardfmt.WindowNamed(window)
		board, err := b.open(ctx, target, ranking.Options{})
		if err != nil {
			return err
		}
		if err := board.Remove(ctx, e.member); err != nil {
			return err
		}
	}
	return nil
}
