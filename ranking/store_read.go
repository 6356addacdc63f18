package ranking

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Reads are scripts, so that a rank and its score come from one moment. Plain commands are cheaper, and
// serve the reads that need no companion: Count, rows whose ranks follow from their positions, and Get
// with ByName.

// find returns, for each board, its Total and the entries of the given members. Missing members have
// Rank 0, and a rank can be uncounted (see dense.go). guards[i] checks the version of boards[i].
func (s *store) find(ctx context.Context, boards []*board, guards []versionGuard, members []string) ([]int, []Entry, error) {
	keys := slices.Clip(boards[0].readKeys)
	for _, b := range boards[1:] {
		keys = append(keys, b.readKeys...)
	}
	args := make([]any, 0, 2+len(members))
	args = append(args, s.order, s.ties)
	for _, member := range members {
		args = append(args, member)
	}
	reply, err := s.run(ctx, getScript, len(boards), keys, args...)
	if err != nil {
		return nil, nil, err
	}
	if len(reply) != len(boards)*(2+2*len(members)) {
		return nil, nil, badReply(reply)
	}
	totals, entries := make([]int, len(boards)), make([]Entry, 0, len(boards)*len(members))
	for i := range boards {
		totals[i], err = strconv.Atoi(reply[1])
		if err := cmp.Or(err, guards[i].check(reply[0])); err != nil {
			return nil, nil, err
		}
		reply = reply[2:]
		for _, member := range members {
			e, err := parseEntry(member, reply[0], reply[1])
			if err != nil {
				return nil, nil, err
			}
			entries, reply = append(entries, e), reply[2:]
		}
	}
	return totals, entries, nil
}

// standings returns the standing of a member on each board, with Rank 0 where it is missing.
func (s *store) standings(ctx context.Context, boards []*board, member string) ([]Standing, error) {
	return withRestarts(func() ([]Standing, error) {
		guards, standings := make([]versionGuard, len(boards)), make([]Standing, len(boards))
		totals, entries, err := s.find(ctx, boards, guards, []string{member})
		if err != nil {
			return nil, err
		}
		for i, b := range boards {
			if err := s.countRanks(ctx, b, &guards[i], entries[i:i+1]); err != nil {
				return nil, err
			}
			standings[i] = Standing{entries[i], max(entries[i].Rank, totals[i])}
		}
		return standings, nil
	})
}

// errNeedsScript means that plain commands cannot read a board, because its members may have tie prefixes.
var errNeedsScript = errors.New("the board may have tie prefixes")

// plainStanding is like standings for one board with ByName. It uses a pipeline, which is faster than
// a script but not atomic: another client's write can fall between the score and the rank.
func (s *store) plainStanding(ctx context.Context, b *board, member string) (Standing, error) {
	type result struct {
		Standing
		hasTiePrefixes bool
	}
	r, err := rediscall.Retry(ctx, s.client, b.key, func(ctx context.Context) (result, error) {
		command := [...]any{HighestFirst: "zrevrank", LowestFirst: "zrank"}[s.options.Order]
		key, name := b.readKeys[0], any(member)
		args := &struct {
			total, prefixes [2]any
			score, rank     [3]any
		}{ // in one allocation
			total: [...]any{"zcard", key}, prefixes: [...]any{"exists", b.readKeys[tiePrefixesKey]},
			score: [...]any{"zscore", key, name}, rank: [...]any{command, key, name},
		}
		total, prefixes := redis.NewIntCmd(ctx, args.total[:]...), redis.NewIntCmd(ctx, args.prefixes[:]...)
		score, rank := redis.NewFloatCmd(ctx, args.score[:]...), redis.NewIntCmd(ctx, args.rank[:]...)
		if err := s.pipelined(ctx, total, score, rank, prefixes); err != nil {
			return result{}, err
		}
		r := result{hasTiePrefixes: prefixes.Val() > 0}
		err := cmp.Or(score.Err(), rank.Err())
		if errors.Is(err, redis.Nil) {
			return r, nil
		}
		n := int(rank.Val()) + 1
		r.Standing = Standing{Entry{n, member, score.Val() + 0}, max(n, int(total.Val()))} // adding 0 turns -0 into 0
		return r, err
	})
	if err != nil {
		return Standing{}, err
	}
	if r.hasTiePrefixes {
		return Standing{}, errNeedsScript
	}
	return r.Standing, nil
}

// plainRows returns the rows from first to last, which count from 0. If members can share a rank,
// first must be 0.
func (s *store) plainRows(ctx context.Context, b *board, first, last int) ([]Entry, error) {
	command := [...]any{HighestFirst: "zrevrange", LowestFirst: "zrange"}[s.options.Order]
	rows, err := rediscall.Do(ctx, s.client, b.key, redis.NewZSliceCmd, command, b.readKeys[0], first, last, "withscores")
	if err != nil {
		return nil, err
	}
	entries, rank := make([]Entry, len(rows)), s.ranker(first, first+1)
	for i, row := range rows {
		name, _ := row.Member.(string)
		member, ok := s.memberOf(name)
		if !ok {
			return nil, errNeedsScript
		}
		entries[i] = rank(member, row.Score)
	}
	return entries, nil
}

// count runs ZCARD or ZCOUNT.
func (s *store) count(ctx context.Context, command string, b *board, bounds ...any) (int64, error) {
	return rediscall.Do(ctx, s.client, b.key, redis.NewIntCmd, append([]any{command, b.key}, bounds...)...)
}

// rows returns at most limit rows that rows.lua selects. Their ranks can be uncounted.
func (s *store) rows(ctx context.Context, b *board, guard *versionGuard, limit int, selection ...any) (page, error) {
	args := append(make([]any, 0, 7), s.order, s.ties, limit)
	reply, err := s.run(ctx, rowsScript, 1, b.readKeys, append(args, selection...)...)
	if err != nil {
		return page{}, err
	}
	if len(reply) == 0 {
		return page{}, badReply(reply)
	}
	if err := guard.check(reply[0]); err != nil || len(reply) == 1 {
		return page{entries: []Entry{}}, err
	}
	if len(reply) < 3 {
		return page{}, badReply(reply)
	}
	entries, position, err := s.parseRows(reply[3:])
	return page{entries, position, cursor{reply[1], reply[len(reply)-1]}, reply[2] == "1"}, err
}

// parseRows returns the entries in a reply of rows.lua, and the position of the first.
func (s *store) parseRows(reply []string) ([]Entry, int, error) {
	if len(reply) < 4 || len(reply)%2 != 0 {
		return nil, 0, badReply(reply)
	}
	position, err1 := strconv.Atoi(reply[0])
	first, err2 := strconv.Atoi(reply[1])
	if err := cmp.Or(err1, err2); err != nil {
		return nil, 0, err
	}
	rank := s.ranker(position, first)
	entries := make([]Entry, len(reply)/2-1)
	for i := range entries {
		score, err := strconv.ParseFloat(reply[2*i+3], 64)
		if err != nil {
			return nil, 0, err
		}
		entries[i] = rank(reply[2*i+2], score)
	}
	return entries, position, nil
}

// scoresFrom returns the distinct scores of one batch of members, best first.
func (s *store) scoresFrom(ctx context.Context, b *board, guard *versionGuard, bound string) ([]float64, error) {
	command, worst := "zrevrangebyscore", "-inf"
	if s.options.Order == LowestFirst {
		command, worst = "zrangebyscore", "+inf"
	}
	type chunk struct {
		rows    []redis.Z
		version string
	}
	c, err := rediscall.Retry(ctx, s.client, b.key, func(ctx context.Context) (chunk, error) {
		rows := redis.NewZSliceCmd(ctx, command, b.key, bound, worst, "withscores", "limit", 0, maxBatch)
		version := redis.NewStringCmd(ctx, "get", b.readKeys[versionKey])
		err := s.pipelined(ctx, rows, version)
		return chunk{rows.Val(), version.Val()}, err
	})
	if err != nil {
		return nil, err
	}
	scores := make([]float64, len(c.rows))
	for i, row := range c.rows {
		scores[i] = row.Score
	}
	return slices.Compact(scores), guard.check(c.version)
}
