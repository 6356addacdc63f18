package ranking

import (
	"context"
	"fmt"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/ranking/internal/check"
)

// An Entry is a row of a leaderboard.
type Entry struct {
	Rank   int     `json:"rank"`
	Member string  `json:"member"`
	Score  float64 `json:"score"`
}

// A Standing is the position of one member.
type Standing struct {
	Entry
	Total int `json:"total"` // members on the board
}

// An Update is the result of a write. Its Rank is 0 if the board has a MaxSize and the score
// was not good enough to be kept.
//
// If the write was retried after a lost reply, Previous can already have the new score.
type Update struct {
	Standing
	Previous Entry `json:"previous"` // entry before the write; its Rank is 0 for a new member
}

// Climbed returns how many ranks the member has gained. It is negative if the member fell or
// dropped off the board, and 0 if the member is new.
func (u Update) Climbed() int {
	switch {
	case u.Previous.Rank == 0:
		return 0
	case u.Rank == 0:
		return u.Previous.Rank - u.Total - 1
	}
	return u.Previous.Rank - u.Rank
}

// A Leaderboard ranks members by their scores. It is safe for concurrent use.
type Leaderboard struct {
	*store
	locate func(context.Context) (*board, error) // finds the board, which for Windows depends on the time
	id     string                                // identity of the board, under which watchers share polls
}

// New returns the Leaderboard with the given name, which must not be empty. It does not contact
// Redis. A board whose name is longer than 64 KiB can be read and cleared, but not written.
func New(client redispatterns.Client, name string, opts *Options) (*Leaderboard, error) {
	s, err := newStore(client, name, opts)
	if err != nil {
		return nil, fmt.Errorf("ranking: new %q: %w", name, err)
	}
	return s.leaderboard(), nil
}

// leaderboard returns the Leaderboard that has the name of the store.
func (s *store) leaderboard() *Leaderboard {
	only := s.board(boardfmt.Window{})
	return &Leaderboard{s, func(context.Context) (*board, error) { return only, nil }, only.key}
}

// locateForWrite is locate for a call that writes scores.
func (b *Leaderboard) locateForWrite(ctx context.Context) (*board, error) {
	if err := check.Text("name", b.name); err != nil {
		return nil, err
	}
	return b.locate(ctx)
}
