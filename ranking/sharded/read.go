package sharded

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/ranking"
)

// rank completes an update whose ranks and total are those of one shard. It also renews the TTL of
// all shards.
func (b *Leaderboard) rank(ctx context.Context, u ranking.Update) (ranking.Update, error) {
	isNew := u.Previous.Rank == 0
	u.Rank, u.Total, u.Previous.Rank = 0, 0, 0
	scores := []float64{u.Score}
	if !isNew {
		scores = append(scores, u.Previous.Score)
	}
	better, total, err := b.count(ctx, true, scores)
	if err != nil {
		return u, err
	}
	u.Rank = better[0] + 1
	u.Total = max(u.Rank, total) // the member may have been removed since
	if !isNew {
		u.Previous.Rank = better[1] + 1
		if b.compare(u.Entry, u.Previous) < 0 {
			// The member itself is better now, unless another client has changed it.
			u.Previous.Rank = max(1, better[1])
		}
	}
	return u, nil
}

// Get returns the standing of a member.
func (b *Leaderboard) Get(ctx context.Context, member string) (ranking.Standing, error) {
	entry, err := b.shardOf(member).Get(ctx, member)
	if err != nil {
		return ranking.Standing{}, b.wrap("get", err)
	}
	better, total, err := b.count(ctx, false, []float64{entry.Score})
	if err != nil {
		return ranking.Standing{}, b.wrap("get", err)
	}
	entry.Rank = better[0] + 1
	entry.Total = max(entry.Rank, total)
	return entry, nil
}

// GetMany returns the entries of several members, best first. Unknown members are left out.
func (b *Leaderboard) GetMany(ctx context.Context, members ...string) ([]ranking.Entry, error) {
	entries, err := b.getMany(ctx, members)
	return entries, b.wrap("get many", err)
}

func (b *Leaderboard) getMany(ctx context.Context, members []string) ([]ranking.Entry, error) {
	if slices.Contains(members, "") {
		return nil, errEmptyMember
	}
	if len(members) == 0 {
		return nil, nil
	}
	members = slices.Compact(slices.Sorted(slices.Values(members)))
	var entries []ranking.Entry
	for some := range slices.Chunk(members, maxCommands/len(b.shards)) {
		found, err := b.entries(ctx, some)
		if err != nil {
			return nil, err
		}
		entries = append(entries, found...)
	}
	slices.SortFunc(entries, b.compare)
	return entries, nil
}

// maxCommands is how many commands are sent at once, so that the replies come in time.
const maxCommands = 10_000

// entries returns the entries of members, in no special order.
func (b *Leaderboard) entries(ctx context.Context, members []string) ([]ranking.Entry, error) {
	found, err := pipeline(ctx, b, func(ctx context.Context) (cmds []*redis.FloatCmd) {
		for _, member := range members {
			cmds = append(cmds, redis.NewFloatCmd(ctx, "zscore", b.shardOf(member).key, member))
		}
		return cmds
	})
	if err != nil {
		return nil, err
	}
	var entries []ranking.Entry
	var scores []float64
	for i, cmd := range found {
		if cmd.Err() == nil {
			entries, scores = append(entries, ranking.Entry{Member: members[i], Score: cmd.Val() + 0}), append(scores, cmd.Val())
		}
	}
	better, _, err := b.count(ctx, false, scores)
	if err != nil {
		return nil, err
	}
	for i := range entries {
		entries[i].Rank = better[i] + 1
	}
	return entries, nil
}

// Top returns the n best entries.
func (b *Leaderboard) Top(ctx context.Context, n int) ([]ranking.Entry, error) {
	entries, err := b.top(ctx, n)
	return entries, b.wrap("top", err)
}

func (b *Leaderboard) top(ctx context.Context, n int) ([]ranking.Entry, error) {
	if n < 1 {
		return nil, fmt.Errorf("n is %d, must be at least 1", n)
	}
	command := [...]string{ranking.HighestFirst: "zrevrange", ranking.LowestFirst: "zrange"}[b.options.Order]
	tops, err := pipeline(ctx, b, func(ctx context.Context) (cmds []*redis.ZSliceCmd) {
		for _, s := range b.shards {
			cmds = append(cmds, redis.NewZSliceCmd(ctx, command, s.key, 0, n-1, "withscores"))
		}
		return cmds
	})
	if err != nil {
		return nil, err
	}
	var entries []ranking.Entry
	for _, cmd := range tops {
		for _, z := range cmd.Val() {
			member, _ := z.Member.(string)
			entries = append(entries, ranking.Entry{Member: member, Score: z.Score + 0})
		}
	}
	slices.SortFunc(entries, b.compare)
	entries = entries[:min(n, len(entries))]
	for i := range entries {
		entries[i].Rank = i + 1
		if i > 0 && entries[i].Score == entries[i-1].Score {
			entries[i].Rank = entries[i-1].Rank
		}
	}
	return entries, nil
}

// Count returns the number of members.
func (b *Leaderboard) Count(ctx context.Context) (int, error) {
	_, total, err := b.count(ctx, false, nil)
	return total, b.wrap("count", err)
}

// compare sorts entries as Redis does, best first.
func (b *Leaderboard) compare(x, y ranking.Entry) int {
	order := cmp.Or(cmp.Compare(x.Score, y.Score), strings.Compare(x.Member, y.Member))
	if b.options.Order == ranking.HighestFirst {
		return -order
	}
	return order
}

// count returns how many members have better scores than each of the given ones, and how many there
// are. After a write it renews the TTL of all shards.
func (b *Leaderboard) count(ctx context.Context, isWrite bool, scores []float64) (better []int, total int, err error) {
	renews := isWrite && b.options.TTL > 0
	counts, err := pipeline(ctx, b, func(ctx context.Context) (cmds []*redis.IntCmd) {
		for _, s := range b.shards {
			for _, score := range scores {
				cmds = append(cmds, b.countBetter(ctx, s, score))
			}
			cmds = append(cmds, redis.NewIntCmd(ctx, "zcard", s.key))
			if renews {
				cmds = append(cmds, redis.NewIntCmd(ctx, "pexpire", s.key, b.options.TTL.Milliseconds()))
			}
		}
		return cmds
	})
	if err != nil {
		return nil, 0, err
	}
	better = make([]int, len(scores))
	for ofShard := range slices.Chunk(counts, len(counts)/len(b.shards)) {
		for i := range better {
			better[i] += int(ofShard[i].Val())
		}
		total += int(ofShard[len(scores)].Val())
	}
	return better, total, nil
}

func (b *Leaderboard) countBetter(ctx context.Context, s shard, score float64) *redis.IntCmd {
	bound := "(" + strconv.FormatFloat(score, 'f', -1, 64)
	if b.options.Order == ranking.HighestFirst {
		return redis.NewIntCmd(ctx, "zcount", s.key, bound, "+inf")
	}
	return redis.NewIntCmd(ctx, "zcount", s.key, "-inf", bound)
}

// pipeline sends commands in one round trip. They may be repeated. A nil reply is not an error.
func pipeline[C redis.Cmder](ctx context.Context, b *Leaderboard, commands func(context.Context) []C) ([]C, error) {
	return rediscall.Repeat(ctx, b.client, b.key, func(ctx context.Context) ([]C, error) {
		typed := commands(ctx)
		cmds := make([]redis.Cmder, len(typed))
		for i, cmd := range typed {
			cmds[i] = cmd
		}
		_ = b.client.Pipelined(ctx, cmds...)
		for _, cmd := range cmds {
			if err := cmd.Err(); err != nil && err != redis.Nil {
				return nil, err
			}
		}
		return typed, nil
	})
}
