package ranking

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/script"
)

var (
	//go:embed prelude.lua
	prelude string
	//go:embed plain.lua
	plainSource string
	//go:embed write.lua
	writeSource string
	//go:embed get.lua
	getSource string
	//go:embed rows.lua
	rowsSource string
	//go:embed remove.lua
	removeSource string
	//go:embed clear.lua
	clearSource string
	//go:embed merge.lua
	mergeSource string

	writeScript     = script.New(plainSource, prelude, writeSource)
	incrementScript = writeScript.NoRetry() // for Increment; IncrementOnce can be repeated
	getScript       = script.New(prelude, getSource)
	rowsScript      = script.New(prelude, rowsSource)
	removeScript    = script.New(prelude, removeSource)
	clearScript     = script.New(prelude, clearSource)
	mergeScript     = script.New(prelude, mergeSource).NoRetry()
)

const (
	timeout      = 5 * time.Second // of a round trip
	mergeTimeout = 10 * time.Minute
	maxBatch     = 1000 // members in one script, so that it does not block Redis for long
)

// A store has what the boards of one name have in common. Its methods send most commands and decode
// the replies.
type store struct {
	client                 *rediscall.Client
	name                   string
	options                Options
	order, ties, size, ttl any // as the scripts take them
}

func newStore(client redispatterns.Client, name string, opts *Options) (*store, error) {
	o, err := opts.resolve(name)
	if err != nil {
		return nil, err
	}
	c, err := rediscall.NewClient(client, timeout)
	if err != nil {
		return nil, err
	}
	return &store{
		client: c, name: name, options: o,
		order: [...]string{HighestFirst: "desc", LowestFirst: "asc"}[o.Order],
		ties:  [...]string{ByName: "name", Competition: "equal", Dense: "dense", EarliestFirst: "earliest"}[o.Ties],
		size:  strconv.Itoa(o.MaxSize), ttl: strconv.FormatInt(o.TTL.Milliseconds(), 10),
	}, nil
}

// A board is a sorted set in Redis and, for Dense and EarliestFirst, its companion.
type board struct {
	kind, label            string
	key                    string
	keys                   script.Keys // the board and its companion, or twice the board
	period                 Period      // 0 if the board does not belong to a window
	opens, closes, expires int64       // in ms; 0 for never
	span                   span        // of a window
}

// board returns the board of the given kind, such as "daily", and label, such as ":2026-08-09". The
// one that has the name of the store has neither.
func (s *store) board(kind, label string) *board {
	b := &board{kind: kind, label: label, key: s.options.Prefix + s.name}
	if kind != "" {
		b.key = s.keyOf(kind) + label
	}
	key := any(b.key)
	b.keys = script.Keys{key, key}
	switch s.options.Ties {
	case Dense:
		b.keys[1] = s.keyOf(kind+"scores") + label
	case EarliestFirst:
		b.keys[1] = s.keyOf(kind+"numbers") + label
	}
	return b
}

// keyOf returns the key of a board of a window, or of something that belongs to a board.
func (s *store) keyOf(kind string) string {
	return rediskey.Companion(s.options.Prefix, kind, s.name)
}

// A verb is what write.lua does with a score.
type verb string

const (
	set  verb = "set"
	best verb = "best"
	add  verb = "add"
)

// updateLength is how many values write.lua returns of each board.
const updateLength = 6

// write writes a score to boards. The reply lacks those that are closed. The onceKey is that
// of an increment that counts only once, or empty.
func (s *store) write(
	ctx context.Context, boards []*board, v verb, onceKey, member string, score float64,
) ([]string, error) {
	keys, run := keysOf(boards), writeScript
	switch {
	case onceKey != "":
		keys = append(slices.Clip(keys), onceKey)
	case v == add:
		run = incrementScript
	}
	args := append(s.writeArgs(boards, v, 2), formatScore(score), member)
	reply, err := run.Strings(ctx, s.client, script.AnyLength, keys, args...)
	if run == incrementScript {
		err = noReply(err)
	}
	if err == nil && len(reply)%updateLength != 0 {
		err = fmt.Errorf("the script returned %d values", len(reply))
	}
	return reply, err
}

// writeMany sets several scores on a board. It reports false if the board is closed.
func (s *store) writeMany(ctx context.Context, b *board, members []string, scores map[string]float64) (bool, error) {
	args := s.writeArgs([]*board{b}, set, 2*len(members))
	for _, member := range members {
		args = append(args, formatScore(scores[member]), member)
	}
	reply, err := writeScript.Strings(ctx, s.client, script.AnyLength, b.keys, args...)
	return len(reply) > 0, err
}

// writeArgs returns the first arguments of write.lua, with room for more.
func (s *store) writeArgs(boards []*board, v verb, more int) []any {
	args := make([]any, 0, 6+4*len(boards)+more)
	args = append(args, s.order, s.ties, string(v), s.size, s.ttl)
	if boards[0].period == 0 {
		return append(args, "0")
	}
	args = append(args, len(boards))
	for _, b := range boards {
		args = append(args, int(b.period), b.opens, b.closes, b.expires)
	}
	return args
}

func keysOf(boards []*board) script.Keys {
	if len(boards) == 1 {
		return boards[0].keys
	}
	keys := make(script.Keys, 0, 2*len(boards)+1)
	for _, b := range boards {
		keys = append(keys, b.keys...)
	}
	return keys
}

// operationKey returns the key of an operation. Its hash has a fixed length, so that two boards never
// share a key.
func (s *store) operationKey(kind, label, member, operation string) string {
	text := fmt.Appendf(nil, "%d:%s%s", len(member), member, operation)
	sum := sha256.Sum256(text)
	return s.keyOf(kind+"once") + label + ":" + base64.RawURLEncoding.EncodeToString(sum[:16])
}

// parseUpdate reads what write.lua returned of one board.
func parseUpdate(member string, reply []string) (Period, Update, error) {
	var u Update
	period, err1 := strconv.Atoi(reply[0])
	now, err2 := parseEntry(member, reply[1], reply[2])
	total, err3 := strconv.Atoi(reply[3])
	previous, err4 := parseEntry(member, reply[4], reply[5])
	u.Standing, u.Previous = Standing{now, total}, previous
	return Period(period), u, firstError(err1, err2, err3, err4)
}

func parseEntry(member, rank, score string) (Entry, error) {
	n, err1 := strconv.Atoi(rank)
	value, err2 := strconv.ParseFloat(score, 64)
	return Entry{Rank: n, Member: member, Score: value + 0}, firstError(err1, err2)
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// formatScore returns a score in a form that each server reads exactly.
func formatScore(score float64) string {
	return strconv.FormatFloat(score+0, 'f', -1, 64) // + 0 turns -0 into 0
}

// formatBound is like formatScore, and writes infinities as Redis does.
func formatBound(score float64) string { return strings.ToLower(formatScore(score)) }

// find returns, for each board, its Total and the entries of the given members. Members that are
// not there have Rank 0.
func (s *store) find(ctx context.Context, boards []*board, members []string) ([]int, []Entry, error) {
	args := make([]any, 0, 2+len(members))
	args = append(args, s.order, s.ties)
	for _, member := range members {
		args = append(args, member)
	}
	reply, err := getScript.Strings(ctx, s.client, len(boards)*(1+2*len(members)), keysOf(boards), args...)
	if err != nil {
		return nil, nil, err
	}
	totals, entries := make([]int, len(boards)), make([]Entry, 0, len(boards)*len(members))
	for i := range boards {
		if totals[i], err = strconv.Atoi(reply[0]); err != nil {
			return nil, nil, err
		}
		reply = reply[1:]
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

// standing is like find for one member of a board with ByName. Three plain commands take less time
// than a script. A write by another client can fall between them, but they change nothing.
func (s *store) standing(ctx context.Context, b *board, member string) (Standing, error) {
	command := [...]string{HighestFirst: "zrevrank", LowestFirst: "zrank"}[s.options.Order]
	return rediscall.Repeat(ctx, s.client, b.key, func(ctx context.Context) (Standing, error) {
		score := redis.NewFloatCmd(ctx, "zscore", b.key, member)
		rank := redis.NewIntCmd(ctx, command, b.key, member)
		total := redis.NewIntCmd(ctx, "zcard", b.key)
		err := s.client.Pipelined(ctx, score, rank, total)
		if err == redis.Nil { // a Sentinel that does not know the master causes an error that wraps it
			return Standing{}, nil
		}
		n := int(rank.Val()) + 1
		return Standing{Entry{n, member, score.Val() + 0}, max(n, int(total.Val()))}, err
	})
}

// positions returns the rows from first to last, which count from 0. If members can share a
// rank, first must be 0.
func (s *store) positions(ctx context.Context, b *board, first, last int) ([]Entry, error) {
	command := [...]string{HighestFirst: "zrevrange", LowestFirst: "zrange"}[s.options.Order]
	rows, err := rediscall.Repeat(ctx, s.client, b.key, func(ctx context.Context) ([]redis.Z, error) {
		cmd := redis.NewZSliceCmd(ctx, command, b.key, first, last, "withscores")
		err := s.client.Process(ctx, cmd)
		return cmd.Val(), err
	})
	entries, rank := make([]Entry, len(rows)), s.ranker(first, first+1)
	for i, row := range rows {
		name, _ := row.Member.(string)
		entries[i] = rank(name, row.Score)
	}
	return entries, err
}

// A cursor is a row as it is stored.
type cursor struct{ name, score string }

// rows returns the rows that rows.lua selects, and a cursor to the last of them.
func (s *store) rows(ctx context.Context, b *board, which string, args ...any) ([]Entry, cursor, error) {
	args = append([]any{s.order, s.ties, which}, args...)
	reply, err := rowsScript.Strings(ctx, s.client, script.AnyLength, b.keys, args...)
	if err != nil || len(reply) == 0 {
		return nil, cursor{}, err
	}
	return s.parseRows(reply)
}

func (s *store) parseRows(reply []string) ([]Entry, cursor, error) {
	if len(reply) < 4 || len(reply)%2 != 0 {
		return nil, cursor{}, fmt.Errorf("the script returned %d values", len(reply))
	}
	position, err1 := strconv.Atoi(reply[0])
	first, err2 := strconv.Atoi(reply[1])
	if err := firstError(err1, err2); err != nil {
		return nil, cursor{}, err
	}
	rank, last := s.ranker(position, first), cursor{reply[len(reply)-2], reply[len(reply)-1]}
	entries := make([]Entry, len(reply)/2-1)
	for i := range entries {
		score, err := strconv.ParseFloat(reply[2*i+3], 64)
		if err != nil {
			return nil, cursor{}, err
		}
		entries[i] = rank(reply[2*i+2], score)
	}
	return entries, last, nil
}

// remove removes members from boards.
func (s *store) remove(ctx context.Context, boards []*board, members []string) error {
	args := make([]any, 0, 2+len(members))
	args = append(args, s.order, s.ties)
	for _, member := range members {
		args = append(args, member)
	}
	_, err := removeScript.Int(ctx, s.client, keysOf(boards), args...)
	return err
}
