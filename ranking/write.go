package ranking

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Set sets the score of a member.
func (b *Leaderboard) Set(ctx context.Context, member string, score float64) (Update, error) {
	return b.update(ctx, "set", set, member, score, "")
}

// SetBest sets the score of a member if it is better than the current one: a high score.
func (b *Leaderboard) SetBest(ctx context.Context, member string, score float64) (Update, error) {
	return b.update(ctx, "set best", best, member, score, "")
}

// Increment adds delta to the score of a member. A new member begins at 0.
func (b *Leaderboard) Increment(ctx context.Context, member string, delta float64) (Update, error) {
	return b.update(ctx, "increment", add, member, delta, "")
}

// IncrementOnce is like Increment, but adds delta only once for each member and operation, even if
// it is called again within 24 hours. A repetition returns the Update of the first call. Use it for
// events that may be delivered twice, with the event's ID as the operation.
func (b *Leaderboard) IncrementOnce(ctx context.Context, member string, delta float64, operation string) (Update, error) {
	if operation == "" {
		return Update{}, b.wrap("increment once", errEmptyOperation)
	}
	return b.update(ctx, "increment once", add, member, delta, operation)
}

func (b *Leaderboard) update(
	ctx context.Context, name string, v verb, member string, score float64, operation string,
) (Update, error) {
	if err := checkScore(member, score); err != nil {
		return Update{}, b.wrap(name, err)
	}
	at, err := b.locate(ctx)
	if err != nil {
		return Update{}, b.wrap(name, err)
	}
	var key string
	if operation != "" {
		key = b.operationKey(at.kind, at.label, member, operation)
	}
	reply, err := b.write(ctx, []*board{at}, v, key, member, score)
	if err == nil && len(reply) == 0 {
		err = ErrWindowClosed
	}
	if err != nil {
		return Update{}, b.wrap(name, err)
	}
	_, u, err := parseUpdate(member, reply)
	return u, b.wrap(name, err)
}

// SetMany sets the scores of many members. After an error, some of them may have been set.
func (b *Leaderboard) SetMany(ctx context.Context, scores map[string]float64) error {
	return b.wrap("set many", b.setMany(ctx, scores))
}

func (b *Leaderboard) setMany(ctx context.Context, scores map[string]float64) error {
	for member, score := range scores {
		if err := checkScore(member, score); err != nil {
			return fmt.Errorf("member %q: %w", member, err)
		}
	}
	at, err := b.locate(ctx)
	if err != nil {
		return err
	}
	for members := range slices.Chunk(slices.Sorted(maps.Keys(scores)), maxBatch) {
		isOpen, err := b.writeMany(ctx, at, members, scores)
		if err != nil {
			return err
		}
		if !isOpen {
			return ErrWindowClosed
		}
	}
	return nil
}

// Remove removes members. Unknown members are ignored.
func (b *Leaderboard) Remove(ctx context.Context, members ...string) error {
	if slices.Contains(members, "") {
		return b.wrap("remove", errEmptyMember)
	}
	at, err := b.locate(ctx)
	if err == nil {
		err = b.removeAll(ctx, []*board{at}, members)
	}
	return b.wrap("remove", err)
}

// removeAll removes members from boards, not too many at once.
func (s *store) removeAll(ctx context.Context, boards []*board, members []string) error {
	for boards := range slices.Chunk(boards, maxBatch) {
		for members := range slices.Chunk(members, max(1, maxBatch/len(boards))) {
			if err := s.remove(ctx, boards, members); err != nil {
				return err
			}
		}
	}
	return nil
}

// Clear removes all members.
func (b *Leaderboard) Clear(ctx context.Context) error {
	at, err := b.locate(ctx)
	if err == nil {
		_, err = clearScript.Int(ctx, b.client, at.keys, b.order, b.ties)
	}
	return b.wrap("clear", err)
}

var errEmptyOperation = errors.New("the operation is empty")

func checkScore(member string, score float64) error {
	if member == "" {
		return errEmptyMember
	}
	if math.IsNaN(score) || math.IsInf(score, 0) {
		return fmt.Errorf("%w: %v", ErrInvalidScore, score)
	}
	return nil
}

// noReply makes the error of an increment match ErrNoReply if it may have been executed.
func noReply(err error) error {
	if rediscall.IsUnknown(err) {
		return fmt.Errorf("%w: %w", ErrNoReply, err)
	}
	return err
}
