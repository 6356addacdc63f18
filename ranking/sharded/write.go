package sharded

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/internal/check"
)

// Set sets the score of a member.
func (b *Leaderboard) Set(ctx context.Context, member string, score float64) (ranking.Update, error) {
	u, err := b.writeAndRank(ctx, member, score, shard.Set)
	return u, b.wrap("set", err)
}

// SetBest sets the score of a member only if it is better than the current one.
func (b *Leaderboard) SetBest(ctx context.Context, member string, score float64) (ranking.Update, error) {
	u, err := b.writeAndRank(ctx, member, score, shard.SetBest)
	return u, b.wrap("set best", err)
}

// Increment adds delta to the score of a member. After ranking.ErrNoReply, the score may have been written.
func (b *Leaderboard) Increment(ctx context.Context, member string, delta float64) (ranking.Update, error) {
	u, err := b.write(ctx, member, delta, shard.Increment)
	if err != nil {
		return u, b.wrap("increment", err)
	}
	u, err = b.rank(ctx, u)
	if err != nil {
		// A caller must not retry an increment that was written.
		err = fmt.Errorf("%w: the score was written, but its rank is unknown: %w", ranking.ErrNoReply, err)
	}
	return u, b.wrap("increment", err)
}

// IncrementOnce is like Increment, but adds delta only once for each member and operation within 24
// hours, or until Clear. It is safe to retry after any error. A retry returns the scores of the
// first call, with the ranks that they would have now. See [ranking.Leaderboard.IncrementOnce] for how to
// choose the operation.
func (b *Leaderboard) IncrementOnce(ctx context.Context, member string, delta float64, operation string) (ranking.Update, error) {
	if err := check.Text("operation", operation); err != nil {
		return ranking.Update{}, b.wrap("increment once", err)
	}
	u, err := b.writeAndRank(ctx, member, delta, func(s shard, ctx context.Context, member string, delta float64) (ranking.Update, error) {
		return s.IncrementOnce(ctx, member, delta, operation)
	})
	return u, b.wrap("increment once", err)
}

// A writeMethod is a method of a shard that writes one score.
type writeMethod func(s shard, ctx context.Context, member string, score float64) (ranking.Update, error)

// writeAndRank writes a score, and ranks the member among all shards.
func (b *Leaderboard) writeAndRank(ctx context.Context, member string, score float64, method writeMethod) (ranking.Update, error) {
	u, err := b.write(ctx, member, score, method)
	if err != nil {
		return u, err
	}
	return b.rank(ctx, u)
}

// write calls a method of the member's shard. The ranks and the total are those of that shard.
func (b *Leaderboard) write(ctx context.Context, member string, score float64, method writeMethod) (ranking.Update, error) {
	if err := b.checkScore(member, score); err != nil {
		return ranking.Update{}, err
	}
	if err := b.claim(ctx); err != nil {
		return ranking.Update{}, err
	}
	return method(b.shardOf(member), ctx, member, score)
}

func (b *Leaderboard) checkScore(member string, score float64) error {
	if math.IsNaN(score) || math.IsInf(score, 0) {
		return fmt.Errorf("%w: %v", ranking.ErrInvalidScore, score)
	}
	return cmp.Or(check.Text("name", b.name), check.Text("member", member))
}

// SetMany sets the scores of many members, one shard after the other. It validates all scores first, but
// a Redis error can leave some of them set.
func (b *Leaderboard) SetMany(ctx context.Context, scores map[string]float64) error {
	if len(scores) == 0 {
		return nil
	}
	return b.wrap("set many", b.setMany(ctx, scores))
}

func (b *Leaderboard) setMany(ctx context.Context, scores map[string]float64) error {
	byShard := map[shard]map[string]float64{}
	for member, score := range scores {
		if err := b.checkScore(member, score); err != nil {
			return fmt.Errorf("%w (member %.64q)", err, member)
		}
		s := b.shardOf(member)
		if byShard[s] == nil {
			byShard[s] = map[string]float64{}
		}
		byShard[s][member] = score
	}
	if err := b.claim(ctx); err != nil {
		return err
	}
	for s, scores := range byShard {
		if err := s.SetMany(ctx, scores); err != nil {
			return err
		}
	}
	_, err := b.count(ctx, afterWrite, "", nil) // confirms the marker and renews the TTLs
	return err
}

// Remove removes members. Unknown members are ignored.
func (b *Leaderboard) Remove(ctx context.Context, members ...string) error {
	if len(members) == 0 {
		return nil
	}
	byShard := map[shard][]string{}
	for _, member := range members {
		if member == "" {
			return b.wrap("remove", check.ErrEmptyMember)
		}
		s := b.shardOf(member)
		byShard[s] = append(byShard[s], member)
	}
	if err := b.checkLayout(ctx); err != nil {
		return b.wrap("remove", err)
	}
	for s, members := range byShard {
		if err := s.Remove(ctx, members...); err != nil {
			return b.wrap("remove", err)
		}
	}
	return nil
}

// Clear removes all members, and forgets the number of shards and the operations of IncrementOnce.
func (b *Leaderboard) Clear(ctx context.Context) error { return b.wrap("clear", b.clear(ctx)) }

func (b *Leaderboard) clear(ctx context.Context) error {
	// The marker goes first: a write that races with Clear records it again.
	recorded, err := b.swapMarker(ctx, b.layout(), "")
	if err != nil {
		return err
	}
	if recorded == b.layout()+unconfirmed {
		recorded, err = b.swapMarker(ctx, recorded, "")
		if err != nil {
			return err
		}
	}
	if err := b.checkMarker(ctx, recorded); err != nil {
		return err
	}
	for _, s := range b.shards {
		if err := s.Clear(ctx); err != nil {
			return err
		}
	}
	return nil
}
