package sharded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/internal/check"
)

// rank completes an update whose ranks and total are those of one shard. It also renews the TTL of
// all shards.
func (b *Leaderboard) rank(ctx context.Context, u ranking.Update) (ranking.Update, error) {
	isKept, isNew := u.Rank > 0, u.Previous.Rank == 0
	u.Rank, u.Total, u.Previous.Rank = 0, 0, 0
	scores := []float64{u.Score}
	if !isNew {
		scores = append(scores, u.Previous.Score)
	}
	t, err := b.count(ctx, afterWrite, u.Member, scores)
	if err != nil {
		return u, err
	}
	if isKept {
		u.Rank = t.better[0] + 1
	}
	if !isNew {
		u.Previous.Rank = t.better[1] + 1
	}
	u.Total = max(u.Rank, t.total) // the member may have been removed since
	return u, nil
}

// Get returns the standing of a member.
func (b *Leaderboard) Get(ctx context.Context, member string) (ranking.Standing, error) {
	entry, err := b.shardOf(member).Get(ctx, member)
	if errors.Is(err, ranking.ErrNotFound) {
		err = cmp.Or(b.checkLayout(ctx), err)
	}
	if err != nil {
		return ranking.Standing{}, b.wrap("get", err)
	}
	t, err := b.count(ctx, readOnly, member, []float64{entry.Score})
	if err != nil {
		return ranking.Standing{}, b.wrap("get", err)
	}
	entry.Rank = t.better[0] + 1
	entry.Total = max(entry.Rank, t.total)
	return entry, nil
}

// GetMany returns the entries of several members, best first. Unknown members are left out.
func (b *Leaderboard) GetMany(ctx context.Context, members ...string) ([]ranking.Entry, error) {
	entries, err := b.getMany(ctx, members)
	return entries, b.wrap("get many", err)
}

func (b *Leaderboard) getMany(ctx context.Context, members []string) ([]ranking.Entry, error) {
	if slices.Contains(members, "") {
		return nil, check.ErrEmptyMember
	}
	if len(members) == 0 {
		return []ranking.Entry{}, nil
	}
	members = slices.Compact(slices.Sorted(slices.Values(members)))
	entries := []ranking.Entry{}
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

// entries returns the entries of members, in no particular order.
func (b *Leaderboard) entries(ctx context.Context, members []string) ([]ranking.Entry, error) {
	found, _, err := pipeline(ctx, b, func(ctx context.Context) (cmds []*redis.FloatCmd) {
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
			entries = append(entries, ranking.Entry{Member: members[i], Score: cmd.Val() + 0}) // adding 0 turns -0 into 0
			scores = append(scores, cmd.Val())
		}
	}
	t, err := b.count(ctx, readOnly, "", scores)
	if err != nil {
		return nil, err
	}
	for i := range entries {
		entries[i].Rank = t.better[i] + 1
	}
	return entries, nil
}

// Top returns the n best entries. More than 1000 are read in chunks, as by All, but no member is
// listed twice.
func (b *Leaderboard) Top(ctx context.Context, n int) ([]ranking.Entry, error) {
	entries, err := b.top(ctx, n)
	return entries, b.wrap("top", err)
}

func (b *Leaderboard) top(ctx context.Context, n int) ([]ranking.Entry, error) {
	if n < 1 {
		return nil, fmt.Errorf("n is %d, must be at least 1", n)
	}
	if n > maxRows {
		return b.longTop(ctx, n)
	}
	command := [...]string{ranking.HighestFirst: "zrevrange", ranking.LowestFirst: "zrange"}[b.options.Order]
	tops, recorded, err := pipeline(ctx, b, func(ctx context.Context) (cmds []*redis.ZSliceCmd) {
		for _, s := range b.shards {
			cmds = append(cmds, redis.NewZSliceCmd(ctx, command, s.key, 0, n-1, "withscores"))
		}
		return cmds
	})
	if err != nil {
		return nil, err
	}
	entries := []ranking.Entry{}
	for _, cmd := range tops {
		for _, z := range cmd.Val() {
			member, _ := z.Member.(string)
			entries = append(entries, ranking.Entry{Member: member, Score: z.Score + 0}) // adding 0 turns -0 into 0
		}
	}
	if len(entries) == 0 {
		return entries, b.checkEmpty(ctx, recorded)
	}
	slices.SortFunc(entries, b.compare)
	entries = entries[:min(n, len(entries))]
	var r ranker
	for i, e := range entries {
		entries[i] = r.next(e)
	}
	return entries, nil
}

// Count returns the number of members.
func (b *Leaderboard) Count(ctx context.Context) (int, error) {
	t, err := b.count(ctx, readOnly, "", nil)
	return t.total, b.wrap("count", err)
}

// compare sorts entries as Redis does, best first.
func (b *Leaderboard) compare(x, y ranking.Entry) int {
	order := cmp.Or(cmp.Compare(x.Score, y.Score), strings.Compare(x.Member, y.Member))
	if b.options.Order == ranking.HighestFirst {
		return -order
	}
	return order
}

// counts are sums over all shards.
type counts struct {
	better []int // for each score, how many members have a better one
	total  int   // number of members
}

// A countMode says whether count follows a write.
type countMode uint8

const (
	readOnly   countMode = iota
	afterWrite           // count also confirms the marker and renews all TTLs
)

// count counts the members ahead of each score. A rank is the number of better scores in all shards, plus one.
// If the scores belong to one member, that member is not counted as better than itself.
func (b *Leaderboard) count(ctx context.Context, mode countMode, member string, scores []float64) (counts, error) {
	replies, recorded, err := pipeline(ctx, b, func(ctx context.Context) (cmds []redis.Cmder) {
		for _, s := range b.shards {
			for _, score := range scores {
				cmds = append(cmds, b.countBetter(ctx, s, score))
			}
			cmds = append(cmds, redis.NewIntCmd(ctx, "zcard", s.key))
		}
		if mode == afterWrite && b.options.TTL > 0 {
			cmds = append(cmds, b.renewals(ctx)...)
		}
		if member != "" {
			cmds = append(cmds, redis.NewFloatCmd(ctx, "zscore", b.shardOf(member).key, member))
		}
		return cmds
	})
	if err != nil {
		return counts{}, err
	}
	sums := make([]int, len(scores)+1)
	for i, cmd := range replies[:len(sums)*len(b.shards)] {
		sums[i%len(sums)] += int(cmd.(*redis.IntCmd).Val())
	}
	t := counts{better: sums[:len(scores)], total: sums[len(scores)]}
	if own, ok := replies[len(replies)-1].(*redis.FloatCmd); ok && own.Err() == nil {
		for i, score := range scores {
			if b.compare(ranking.Entry{Score: own.Val()}, ranking.Entry{Score: score}) < 0 {
				t.better[i] = max(0, t.better[i]-1)
			}
		}
	}
	switch {
	case mode == afterWrite:
		b.confirm(ctx, recorded)
	case t.total == 0:
		err = b.checkEmpty(ctx, recorded)
	}
	return t, err
}

func (b *Leaderboard) renewals(ctx context.Context) (cmds []redis.Cmder) {
	ttl := b.options.TTL.Milliseconds()
	for _, s := range b.shards {
		cmds = append(cmds, redis.NewIntCmd(ctx, "pexpire", s.key, ttl))
	}
	return append(cmds, redis.NewIntCmd(ctx, "pexpire", b.marker, ttl))
}

func (b *Leaderboard) countBetter(ctx context.Context, s shard, score float64) *redis.IntCmd {
	bound := "(" + strconv.FormatFloat(score, 'f', -1, 64)
	if b.options.Order == ranking.HighestFirst {
		return redis.NewIntCmd(ctx, "zcount", s.key, bound, "+inf")
	}
	return redis.NewIntCmd(ctx, "zcount", s.key, "-inf", bound)
}

// pipeline sends commands in one round trip, and reads the marker with them. They may be retried. A
// nil reply is not an error.
func pipeline[C redis.Cmder](ctx context.Context, b *Leaderboard, commands func(context.Context) []C) ([]C, layout, error) {
	type replies struct {
		cmds     []C
		recorded layout
	}
	r, err := rediscall.Retry(ctx, b.fanOut, b.key, func(ctx context.Context) (replies, error) {
		typed, marker := commands(ctx), redis.NewStringCmd(ctx, "get", b.marker)
		cmds := append(make([]redis.Cmder, 0, len(typed)+1), marker)
		for _, cmd := range typed {
			cmds = append(cmds, cmd)
		}
		if err := b.fanOut.Pipelined(ctx, cmds...); err != nil && !errors.Is(err, redis.Nil) {
			return replies{}, err
		}
		for _, cmd := range cmds {
			if err := cmd.Err(); err != nil && !errors.Is(err, redis.Nil) {
				return replies{}, err
			}
		}
		return replies{typed, layout(marker.Val())}, nil
	})
	return r.cmds, r.recorded, err
}
