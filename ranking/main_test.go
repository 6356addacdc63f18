package ranking_test

import (
	"context"
	"flag"
	"fmt"
	"iter"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if parallel := flag.Lookup("test.parallel"); parallel.Value.String() == parallel.DefValue {
		// Most of the time is spent waiting for replies that never come.
		_ = parallel.Value.Set(strconv.Itoa(4 * runtime.GOMAXPROCS(0)))
	}
	redistest.Main(m)
}

var background = context.Background()

const maxLength = 64 << 10

var tooLong = strings.Repeat("x", maxLength+1)

// newBoard returns a board with a name that no other test uses.
func newBoard(t testing.TB, c redispatterns.Client, opts *ranking.Options) *ranking.Leaderboard {
	t.Helper()
	return newBoardNamed(t, c, redistest.ID(), opts)
}

func newBoardNamed(
	t testing.TB, c redispatterns.Client, name string, opts *ranking.Options,
) *ranking.Leaderboard {
	t.Helper()
	b, err := ranking.New(c, name, opts)
	require.NoError(t, err)
	return b
}

func newWindows(
	t testing.TB, c redispatterns.Client, name string, windows []ranking.Window, opts *ranking.Options,
) *ranking.Windows {
	t.Helper()
	w, err := ranking.NewWindows(c, name, windows, opts)
	require.NoError(t, err)
	return w
}

var everyWindow = []ranking.Window{
	{Period: ranking.Hourly}, {Period: ranking.Daily}, {Period: ranking.Weekly}, {Period: ranking.Monthly},
	{Period: ranking.AllTime},
}

// scored is a member and its score.
type scored struct {
	member string
	score  float64
}

// fill sets scores in the given order.
func fill(t testing.TB, b *ranking.Leaderboard, scores ...scored) {
	t.Helper()
	for _, s := range scores {
		_, err := b.Set(background, s.member, s.score)
		require.NoError(t, err)
	}
}

// collect returns all entries.
func collect(t testing.TB, b *ranking.Leaderboard) (all []ranking.Entry) {
	t.Helper()
	for e, err := range b.All(background) {
		require.NoError(t, err)
		all = append(all, e)
	}
	return all
}

func entry(rank int, member string, score float64) ranking.Entry {
	return ranking.Entry{Rank: rank, Member: member, Score: score}
}

func standing(rank int, member string, score float64, total int) ranking.Standing {
	return ranking.Standing{Entry: entry(rank, member, score), Total: total}
}

// keysOf returns all keys of a board or of Windows.
func keysOf(t testing.TB, c *redis.Client, name string) []string {
	t.Helper()
	keys, err := c.Keys(background, "ranking:*"+name+"*").Result()
	require.NoError(t, err)
	return keys
}

// kinds are the options that change how a board works.
var kinds = map[string]ranking.Options{
	"by name": {}, "lowest first": {Order: ranking.LowestFirst}, "competition": {Ties: ranking.Competition},
	"dense": {Ties: ranking.Dense}, "earliest first": {Ties: ranking.EarliestFirst},
	"earliest and lowest first": {Ties: ranking.EarliestFirst, Order: ranking.LowestFirst},
	"TTL and size":              {TTL: time.Hour, MaxSize: 1000},
}

// eachKind runs a test for each kind of board, on miniredis and on Redis.
func eachKind(t *testing.T, test func(t *testing.T, s *redistest.Server, opts ranking.Options)) {
	t.Helper()
	for kind, opts := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			redistest.Run(t, func(t *testing.T, s *redistest.Server) { test(t, s, opts) })
		})
	}
}

// An operation is a call on a board where "alice" has a score.
type operation struct {
	name   string
	writes bool
	do     func(ctx context.Context, b *ranking.Leaderboard) error
}

// operations are all methods of a board. Each takes one round trip.
var operations = []operation{
	{"Set", true, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Set(ctx, "alice", 1)) }},
	{"SetBest", true, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.SetBest(ctx, "alice", 2)) }},
	{"Increment", true, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Increment(ctx, "alice", 1)) }},
	{"IncrementOnce", true, func(ctx context.Context, b *ranking.Leaderboard) error {
		return failure(b.IncrementOnce(ctx, "alice", 1, redistest.ID()))
	}},
	{"SetMany", true, func(ctx context.Context, b *ranking.Leaderboard) error {
		return b.SetMany(ctx, map[string]float64{"alice": 5, "bob": 6})
	}},
	{"IncrementMany", true, func(ctx context.Context, b *ranking.Leaderboard) error {
		return b.IncrementMany(ctx, map[string]float64{"alice": 1, "bob": 1})
	}},
	{"Replace", true, func(ctx context.Context, b *ranking.Leaderboard) error {
		return b.Replace(ctx, entriesOf(scored{"alice", 5}, scored{"bob", 5}))
	}},
	{"RankOf", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.RankOf(ctx, 1)) }},
	{"CountBetween", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.CountBetween(ctx, 0, 9)) }},
	{"Get", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Get(ctx, "alice")) }},
	{"GetMany", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.GetMany(ctx, "alice", "x")) }},
	{"Top", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Top(ctx, 10)) }},
	{"Range", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Range(ctx, 2, 10)) }},
	{"Around", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Around(ctx, "alice", 3, 3)) }},
	{"Between", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Between(ctx, 0, 10, 10)) }},
	{"Count", false, func(ctx context.Context, b *ranking.Leaderboard) error { return failure(b.Count(ctx)) }},
	{"All", false, func(ctx context.Context, b *ranking.Leaderboard) error {
		for _, err := range b.All(ctx) {
			if err != nil {
				return err
			}
		}
		return nil
	}},
	{"Merge", true, func(ctx context.Context, b *ranking.Leaderboard) error { return b.Merge(ctx, ranking.Max, b) }},
	{"Remove", false, func(ctx context.Context, b *ranking.Leaderboard) error { return b.Remove(ctx, "bob") }},
	{"Clear", false, func(ctx context.Context, b *ranking.Leaderboard) error { return b.Clear(ctx) }}, // the last one
}

// failure returns only the error of a call.
func failure[T any](_ T, err error) error { return err }

// operationsOf returns the operations that a kind of board has.
func operationsOf(opts ranking.Options) []operation {
	var all []operation
	for _, op := range operations {
		if op.name != "Merge" || opts.Ties != ranking.EarliestFirst {
			all = append(all, op)
		}
	}
	return all
}

// must returns the result of a call that is expected to succeed.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// entriesOf returns an argument for Replace.
func entriesOf(scores ...scored) iter.Seq2[ranking.Entry, error] {
	return func(yield func(ranking.Entry, error) bool) {
		for _, s := range scores {
			if !yield(entry(0, s.member, s.score), nil) {
				return
			}
		}
	}
}

// third is a score for numbered: three members share each.
func third(i int) float64 { return float64(i / 3) }

// players returns the members of numbered, in the order of their names.
func players(n int, score func(i int) float64) []scored {
	all := make([]scored, n)
	for i := range all {
		all[i] = scored{fmt.Sprintf("m%05d", i), score(i)}
	}
	return all
}

// modelOf returns a model in which scores were set in the given order.
func modelOf(opts ranking.Options, scores ...scored) *model {
	m := newModel(&opts)
	for _, s := range scores {
		m.store(s.member, s.score)
	}
	return m
}

// afterTrip is a hook that is called after each round trip of this package, except for NOSCRIPT.
func afterTrip(fn func(first redis.Cmder)) redistest.Around {
	return func(cmds []redis.Cmder, send func() error) error {
		err, name := send(), cmds[0].Name()
		if (strings.HasPrefix(name, "eval") || name[0] == 'z') && !redis.HasErrorPrefix(err, "NOSCRIPT") {
			fn(cmds[0])
		}
		return err
	}
}

// interrupted returns a client that calls between after each round trip. These count from 1.
func interrupted(t testing.TB, s *redistest.Server, between func(trip int)) *redis.Client {
	c, trips := s.Client(t, redistest.ObeyContext), 0
	c.AddHook(afterTrip(func(redis.Cmder) { trips++; between(trips) }))
	return c
}

// restricted returns a client whose user may run all commands, except as the rules say.
func restricted(t testing.TB, s *redistest.Server, rules ...any) *redis.Client {
	t.Helper()
	s.OnlyOurs(t)
	user := redistest.ID()
	require.NoError(t, s.Client(t).Do(background, append([]any{"acl", "setuser", user, "on", ">" + user, "+@all"}, rules...)...).Err())
	return s.Client(t, func(o *redis.Options) { o.Username, o.Password = user, user })
}

// oldACL denies the commands that the ACL of the previous release lacks.
var oldACL = []any{"~ranking:*", "-persist", "-pttl", "-hrandfield", "-zscan", "-zmscore"}

// numbered returns scores of the members m00000, m00001 and so on.
func numbered(n int, score func(i int) float64) map[string]float64 {
	many := map[string]float64{}
	for i := range n {
		many[fmt.Sprintf("m%05d", i)] = score(i)
	}
	return many
}

// rules returns each combination of a rule for ties and an order.
func rules() (all []ranking.Options) {
	for ties := ranking.ByName; ties <= ranking.EarliestFirst; ties++ {
		all = append(all, ranking.Options{Ties: ties}, ranking.Options{Ties: ties, Order: ranking.LowestFirst})
	}
	return all
}

// requireOthersExpire requires that a crash would leave only the board itself for ever.
func requireOthersExpire(t *testing.T, c *redis.Client, name string) {
	t.Helper()
	keys := slices.DeleteFunc(keysOf(t, c, name), func(key string) bool { return key == "ranking:"+name })
	require.NotEmpty(t, keys)
	for _, key := range keys {
		require.Positive(t, c.PTTL(background, key).Val(), key)
	}
}
