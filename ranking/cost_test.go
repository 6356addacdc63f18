package ranking_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestEveryOperationIsOneRoundTrip(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		sent := redistest.Count(c)
		for kind, opts := range kinds {
			b, w := newBoard(t, c, &opts), newWindows(t, c, redistest.ID(), everyWindow, &opts)
			all := append(operationsOf(opts),
				operation{"GetMany of 100", false, func(ctx context.Context, b *ranking.Leaderboard) error {
					friends := make([]string, 100)
					for i := range friends {
						friends[i] = fmt.Sprint("friend", i)
					}
					return failure(b.GetMany(ctx, friends...))
				}},
				operation{"Windows.Set", true, func(ctx context.Context, _ *ranking.Leaderboard) error {
					return failure(w.Set(ctx, now, "alice", 1))
				}},
				operation{"Windows.Get", false, func(ctx context.Context, _ *ranking.Leaderboard) error {
					return failure(w.Get(ctx, "alice"))
				}},
				operation{"Windows.Remove", false, func(ctx context.Context, _ *ranking.Leaderboard) error {
					return w.Remove(ctx, "alice")
				}},
				operation{"Windows.Board", false, func(ctx context.Context, _ *ranking.Leaderboard) error {
					return failure(w.Board(ranking.Daily).Top(ctx, 10))
				}},
			)
			for _, op := range all {
				fill(t, b, scored{"alice", 1})
				require.NoError(t, op.do(background, b), op.name) // loads the script
				fill(t, b, scored{"alice", 1})
				sent.Reset()
				require.NoError(t, op.do(background, b), op.name)
				require.Equal(t, 1, sent.Trips(), "%s of a board of kind %s", op.name, kind)
				if op.writes {
					require.Len(t, sent.Commands(), 1, "%s: another client could write between two commands", op.name)
				}
			}
		}
	})
}

// hot are the most frequent operations, on a board of n members, and how much they may allocate.
func hot(t testing.TB, n int) []hotOperation {
	c := redistest.Real(t).Client(t, func(o *redis.Options) { o.ContextTimeoutEnabled = true })
	name := redistest.ID()
	b := newBoardNamed(t, c, name, nil)
	populate(t, c, "ranking:"+name, n)
	i := 0
	next := func() string { i++; return fmt.Sprintf("player:%07d", i*7919%n) }
	return []hotOperation{
		{"Set", 28, func(ctx context.Context) error { return failure(b.Set(ctx, next(), float64(i))) }},
		{"Increment", 27, func(ctx context.Context) error { return failure(b.Increment(ctx, next(), 1)) }},
		{"Get", 36, func(ctx context.Context) error { return failure(b.Get(ctx, next())) }},
		{"Top", 43, func(ctx context.Context) error { return failure(b.Top(ctx, 10)) }},
		{"Around", 49, func(ctx context.Context) error { return failure(b.Around(ctx, next(), 5, 4)) }},
	}
}

type hotOperation struct {
	name   string
	allocs float64 // at most
	do     func(context.Context) error
}

func TestAllocations(t *testing.T) {
	if redistest.Race {
		t.Skip("allocations are not counted under the race detector")
	}
	for _, op := range hot(t, 1000) {
		least := redistest.Allocs(t, func() error { return redistest.Fresh(op.do) })
		t.Logf("%s: %.0f", op.name, least)
		assert.LessOrEqual(t, least, op.allocs, op.name)
	}
}

func BenchmarkBoard(b *testing.B) {
	for _, op := range hot(b, 100_000) {
		b.Run(op.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := redistest.Fresh(op.do); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// populate adds n members to a sorted set, from within Redis.
func populate(t testing.TB, c *redis.Client, key string, n int) {
	t.Helper()
	for from := 0; from < n; from += 100_000 {
		require.NoError(t, c.Eval(background, `
			for i = tonumber(ARGV[1]), ARGV[2] - 1 do
				redis.call('ZADD', KEYS[1], i * 7919 * 104729 % 10000000, string.format('player:%07d', i))
			end
			return 1`, []string{key}, from, min(from+100_000, n)).Err())
	}
}

// infoOf returns a number of the server's INFO.
func infoOf(t testing.TB, c *redis.Client, field string) float64 {
	t.Helper()
	info, err := c.Info(background).Result()
	require.NoError(t, err)
	_, rest, found := strings.Cut(info, "\n"+field+":")
	require.True(t, found, field)
	text, _, _ := strings.Cut(rest, "\r")
	value, err := strconv.ParseFloat(text, 64)
	require.NoError(t, err)
	return value
}

func TestMemory(t *testing.T) {
	redistest.Slow(t)
	if redistest.Race {
		t.Skip("the race detector changes nothing in Redis")
	}
	t.Parallel()
	s, _ := redistest.Own(t)
	c := s.Client(t)
	const members = 100_000
	// The first calls load scripts and allocate buffers.
	require.NoError(t, newBoard(t, c, nil).Replace(background, randomPlayers(2000, 10)))
	fillWith := func(ties ranking.Ties, scores int) func() {
		return func() {
			require.NoError(t, newBoard(t, c, &ranking.Options{Ties: ties}).Replace(background, randomPlayers(members, scores)))
		}
	}
	for _, of := range []struct {
		what string
		most float64 // bytes
		n    int
		do   func()
	}{
		{"member, by name", 130, members, fillWith(ranking.ByName, 1e7)},
		{"member, dense with few ties", 240, members, fillWith(ranking.Dense, 1e7)},
		{"member, earliest first with few ties", 130, members, fillWith(ranking.EarliestFirst, 1e7)},
		{"member, earliest first with many ties", 220, members, fillWith(ranking.EarliestFirst, 100)},
		{"call of IncrementOnce, which is remembered for 24 hours", 320, 5000, func() {
			b := newBoard(t, c, nil)
			for range 5000 {
				require.NoError(t, failure(b.IncrementOnce(background, "player:alice", 1, redistest.ID())))
			}
		}},
	} {
		before := infoOf(t, c, "used_memory")
		of.do()
		each := (infoOf(t, c, "used_memory") - before) / float64(of.n)
		t.Logf("%.0f bytes for each %s", each, of.what)
		require.LessOrEqual(t, each, of.most, of.what)
		require.NoError(t, c.Do(background, "flushall", "sync").Err())
	}
}

// However large a board is, no round trip carries or walks more than one batch of members.
func TestWorkOfOneCommand(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	const members = atomicMerge + 1000
	s, _ := redistest.Own(t)
	admin, c := s.Client(t), s.Client(t, redistest.ObeyContext)
	var trips int
	var commands, sent, received float64
	grown := func(last *float64, field string) float64 {
		before := *last
		*last = infoOf(t, admin, field)
		return *last - before
	}
	c.AddHook(afterTrip(func(redis.Cmder) {
		trips++
		require.Less(t, grown(&commands, "total_commands_processed"), 8000., "commands in one script")
		require.Less(t, grown(&sent, "total_net_input_bytes"), 100e3)
		require.Less(t, grown(&received, "total_net_output_bytes"), 100e3)
	}))
	for _, job := range jobs(t, c, members) {
		trips = 0
		require.NoError(t, job.do(), job.name)
		if job.isChunked {
			require.GreaterOrEqual(t, trips, members/1100, job.name)
		}
	}
}
