package sharded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestMain(m *testing.M) { redistest.Main(m) }

var background = context.Background()

func newBoard(t testing.TB, c redispatterns.Client, shards int, opts *Options) *Leaderboard {
	t.Helper()
	b, err := New(c, redistest.ID(), shards, opts)
	require.NoError(t, err)
	return b
}

// failure returns only the error of a call.
func failure[T any](_ T, err error) error { return err }

func TestBadInputSendsNothing(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	sent := redistest.Count(c)
	for reason, open := range map[string]func() (*Leaderboard, error){
		"shards is 0, must be from 1 to 1024":    func() (*Leaderboard, error) { return New(c, "game", 0, nil) },
		"shards is 1025, must be from 1 to 1024": func() (*Leaderboard, error) { return New(c, "game", 1025, nil) },
		"the name is empty":                      func() (*Leaderboard, error) { return New(c, "", 4, nil) },
		"the client is nil":                      func() (*Leaderboard, error) { return New(nil, "game", 4, nil) },
		"Options.Order is 7":                     func() (*Leaderboard, error) { return New(c, "game", 4, &Options{Order: 7}) },
		"must not contain braces":                func() (*Leaderboard, error) { return New(c, "game", 4, &Options{Prefix: "{app}:"}) },
		"Options.TTL is -1s":                     func() (*Leaderboard, error) { return New(c, "game", 4, &Options{TTL: -time.Second}) },
	} {
		_, err := open()
		require.ErrorContains(t, err, reason)
		require.ErrorContains(t, err, "ranking/sharded: new ")
	}
	b := newBoard(t, c, 4, nil)
	require.ErrorContains(t, failure(b.Set(background, "", 1)), "the member is empty")
	require.ErrorIs(t, failure(b.Set(background, "a", math.NaN())), ranking.ErrInvalidScore)
	require.ErrorContains(t, failure(b.Get(background, "")), "the member is empty")
	require.ErrorContains(t, failure(b.GetMany(background, "a", "")), "the member is empty")
	require.ErrorContains(t, b.Remove(background, "a", ""), "the member is empty")
	require.ErrorContains(t, failure(b.Top(background, 0)), "n is 0, must be at least 1")
	require.ErrorContains(t, failure(b.IncrementOnce(background, "a", 1, "")), "the operation is empty")
	require.ErrorContains(t, failure(b.Set(background, strings.Repeat("x", 64<<10+1), 1)), "at most 65536")
	require.ErrorIs(t, b.SetMany(background, map[string]float64{"a": 1, "b": math.NaN()}), ranking.ErrInvalidScore)
	require.NoError(t, failure(b.GetMany(background)))
	require.Zero(t, sent.Trips())
}

// Each result must be that of one board with Competition.
func TestModel(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
			for _, shards := range []int{1, 3, 16} {
				t.Run(fmt.Sprint(order, shards), func(t *testing.T) {
					t.Parallel()
					checkModel(t, s, order, shards)
				})
			}
		}
	})
}

func checkModel(t *testing.T, s *redistest.Server, order ranking.Order, shards int) {
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 1))
	c := s.Client(t)
	b := newBoard(t, c, shards, &Options{Order: order})
	one, err := ranking.New(c, redistest.ID(), &ranking.Options{Order: order, Ties: ranking.Competition})
	require.NoError(t, err)
	scores := []float64{0, 1, 2, -1, 0.1, 0.30000000000000004, 0.3, 1e300, -5}
	began, i := time.Now(), 0
	for ; i < 100_000 && time.Since(began) < redistest.Long()/10; i++ {
		member, score := fmt.Sprint("m", random.IntN(30)), scores[random.IntN(len(scores))]
		about := fmt.Sprintf("seed %d, operation %d: %q %v", seed, i, member, score)
		var want, got any
		var err1, err2 error
		switch random.IntN(8) {
		case 0, 1:
			want, err1 = one.Set(background, member, score)
			got, err2 = b.Set(background, member, score)
		case 2:
			want, err1 = one.SetBest(background, member, score)
			got, err2 = b.SetBest(background, member, score)
		case 3:
			want, err1 = one.Increment(background, member, score/1e10)
			got, err2 = b.Increment(background, member, score/1e10)
		case 4:
			want, err1 = one.Get(background, member)
			got, err2 = b.Get(background, member)
		case 5:
			want, err1 = one.GetMany(background, member, "m1", "m2", "nobody", "m1")
			got, err2 = b.GetMany(background, member, "m1", "m2", "nobody", "m1")
		case 6:
			n := 1 + random.IntN(40)
			want, err1 = one.Top(background, n)
			got, err2 = b.Top(background, n)
		case 7:
			require.NoError(t, one.Remove(background, member, "nobody"))
			require.NoError(t, b.Remove(background, member, "nobody"))
			want, err1 = one.Count(background)
			got, err2 = b.Count(background)
		}
		require.Equal(t, cmp.Or(err1, nil) == nil, err2 == nil, "%v, %v, %s", err1, err2, about)
		if err1 != nil {
			require.ErrorIs(t, err2, ranking.ErrNotFound, about)
			continue
		}
		if entries, ok := want.([]ranking.Entry); ok {
			require.True(t, slices.Equal(entries, got.([]ranking.Entry)), "%v instead of %v, %s", got, want, about)
			continue
		}
		require.Equal(t, want, got, about)
	}
	t.Logf("%d operations", i)
}

func TestRoundTrips(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	sent := redistest.Count(c)
	b := newBoard(t, c, 4, nil)
	for _, op := range []struct {
		trips int
		do    func() error
	}{
		{3, func() error { return failure(b.Set(background, "a", 1)) }},
		{3, func() error { return failure(b.SetBest(background, "a", 2)) }},
		{3, func() error { return failure(b.Increment(background, "a", 1)) }},
		{2, func() error { return failure(b.Get(background, "a")) }},
		{2, func() error { return failure(b.GetMany(background, "a", "b", "c", "d")) }},
		{1, func() error { return failure(b.Top(background, 10)) }},
		{1, func() error { return failure(b.Count(background)) }},
		{3, func() error { return failure(b.IncrementOnce(background, "a", 1, "op")) }},
		{2, func() error { return b.Remove(background, "a") }},
		{5, func() error { return b.Clear(background) }},
	} {
		_ = op.do() // loads the scripts
		_, err := b.Set(background, "a", 1)
		require.NoError(t, err)
		sent.Reset()
		require.NoError(t, op.do())
		require.Equal(t, op.trips, sent.Trips())
	}
}

func TestTTL(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		b := newBoard(t, c, 4, &Options{TTL: time.Hour})
		for i := range 20 {
			_, err := b.Set(background, fmt.Sprint(i), 1)
			require.NoError(t, err)
		}
		for _, shard := range b.shards {
			require.NoError(t, c.PExpire(background, shard.key, 30*time.Minute).Err())
		}
		_, err := b.Set(background, "0", 1)
		require.NoError(t, err)
		for _, shard := range b.shards {
			require.Greater(t, c.PTTL(background, shard.key).Val(), 45*time.Minute)
		}
	})
}

func TestEveryClient(t *testing.T) {
	t.Parallel()
	single, cluster := redistest.Real(t).Client(t), redistest.ThreeMasters(t).Client(t)
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{
		"a": redistest.Mini(t).Options().Addr, "b": redistest.Mini(t).Options().Addr,
	}})
	defer ring.Close()
	ap, err := cluster.AutoPipeline()
	require.NoError(t, err)
	defer ap.Close()
	for name, c := range map[string]redispatterns.Client{
		"client": single, "cluster": cluster, "ring": ring, "autopipelined cluster": ap,
		"hidden": struct{ redispatterns.Client }{single},
	} {
		board := redistest.ID()
		b, err := New(c, board, 6, nil)
		require.NoError(t, err)
		for i := range 60 {
			u, err := b.Increment(background, fmt.Sprint("m", i), float64(i))
			require.NoError(t, err, name)
			require.Equal(t, i+1, u.Total)
			require.Equal(t, 1, u.Rank)
		}
		top, err := b.Top(background, 60)
		require.NoError(t, err)
		require.Len(t, top, 60)
		if name == "cluster" {
			require.NoError(t, cluster.ForEachMaster(background, func(ctx context.Context, master *redis.Client) error {
				keys, err := master.Keys(ctx, "ranking:*"+board).Result()
				if len(keys) != 2 {
					return fmt.Errorf("%v, %w", keys, err)
				}
				return err
			}))
		}
		require.NoError(t, b.Clear(background))
		n, err := b.Count(background)
		require.NoError(t, err)
		require.Zero(t, n)
	}
}

func TestFailures(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p, name := s.Proxy(t), redistest.ID()
		lossy, err := New(p.Client(t), name, 4, nil)
		require.NoError(t, err)
		direct, err := New(s.Client(t), name, 4, nil)
		require.NoError(t, err)
		_, err = direct.Set(background, "alice", 1)
		require.NoError(t, err)
		p.CloseAfter(1, "evalsha")
		u, err := lossy.Set(background, "alice", 5)
		require.NoError(t, err)
		require.Equal(t, 1, u.Rank)

		p.CloseAfter(1, "evalsha")
		_, err = lossy.Increment(background, "alice", 1)
		require.ErrorIs(t, err, ranking.ErrNoReply)
		got, err := direct.Get(background, "alice")
		require.NoError(t, err)
		require.Equal(t, 6., got.Score)

		p.CloseAfter(100, "zcount") // the increment is written, but its rank remains unknown
		u, err = lossy.Increment(background, "alice", 1)
		require.ErrorIs(t, err, ranking.ErrNoReply, "a caller must not repeat it")
		require.Equal(t, 7., u.Score)
		require.Zero(t, u.Rank)
		p.CloseAfter(0)

		p.BlackHole(true)
		ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
		defer cancel()
		_, err = lossy.Top(ctx, 3)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestAnotherWriteBetweenTheRoundTrips(t *testing.T) {
	t.Parallel()
	s, name := redistest.Mini(t), redistest.ID()
	c := s.Client(t)
	b, err := New(c, name, 2, nil)
	require.NoError(t, err)
	other, err := New(s.Client(t), name, 2, nil)
	require.NoError(t, err)
	_, err = b.Set(background, "alice", 10)
	require.NoError(t, err)
	between := func() error { return failure(other.Set(background, "alice", 1)) }
	c.AddHook(beforePipeline(func() { require.NoError(t, between()) }))
	u, err := b.Set(background, "alice", 20)
	require.NoError(t, err)
	require.Equal(t, ranking.Entry{Rank: 1, Member: "alice", Score: 10}, u.Previous, "0 would mean that she is new")

	between = func() error { return other.Clear(background) }
	u, err = b.Set(background, "alice", 30)
	require.NoError(t, err)
	require.Equal(t, 1, u.Total, "a total below the rank would make no sense")
	require.NoError(t, failure(other.Set(background, "alice", 30)))
	got, err := b.Get(background, "alice")
	require.NoError(t, err)
	require.Equal(t, 1, got.Total)
}

// beforePipeline is a hook that is called before each pipeline.
type beforePipeline func()

func (beforePipeline) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (beforePipeline) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }
func (f beforePipeline) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		f()
		return next(ctx, cmds)
	}
}

func TestKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	c := redistest.Real(t).Client(t)
	b := newBoard(t, c, 1, nil)
	require.NoError(t, c.Set(background, b.shards[0].key, "precious", 0).Err())
	require.ErrorContains(t, failure(b.Set(background, "alice", 1)), "WRONGTYPE")
	require.ErrorContains(t, failure(b.Top(background, 1)), "WRONGTYPE")
	require.ErrorContains(t, failure(b.Count(background)), "WRONGTYPE")
	require.ErrorContains(t, b.Clear(background), "WRONGTYPE")
	require.Equal(t, "precious", c.Get(background, b.shards[0].key).Val())
}

// The tags are part of the keys, so they must never change. Their slots are spread evenly.
func TestTags(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"50", "12", "0"}, tags(3))
	for _, n := range []int{1, 2, 3, 5, 16, 100, maxShards} {
		seen := map[string]bool{}
		for i, tag := range tags(n) {
			require.False(t, seen[tag])
			seen[tag] = true
			require.InDelta(t, (2*i+1)*rediskey.Slots/(2*n), rediskey.Slot(tag), float64(rediskey.Slots)/float64(8*n)+1)
		}
	}
}

func TestMembersAreSpread(t *testing.T) {
	t.Parallel()
	b, err := New(redistest.Mini(t).Client(t), "{cup}game", 4, nil)
	require.NoError(t, err)
	counts := map[string]int{}
	for i := range 4000 {
		counts[b.shardOf(fmt.Sprint("player:", i)).key]++
	}
	for key, n := range counts {
		require.InDelta(t, 1000, n, 200)
		require.True(t, strings.HasPrefix(key, "ranking:~shard:4:{"), key)
	}
	require.Len(t, counts, 4)
	require.Equal(t, "ranking:~shard:4:{1}:{cup}game", b.shardOf("player:alice").key, "it must never change")
}

// A guild has more members than one round trip can look up.
func TestGetManyOfALargeGuild(t *testing.T) {
	t.Parallel()
	c := redistest.ThreeMasters(t).Client(t)
	b := newBoard(t, c, 100, nil)
	fillPlayers(t, c, b, 250)
	var guild []string
	for i := range 250 {
		guild = append(guild, fmt.Sprintf("player:%07d", i))
	}
	got, err := b.GetMany(background, guild...)
	require.NoError(t, err)
	want, err := b.Top(background, 1000)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func fillPlayers(t testing.TB, c *redis.ClusterClient, b *Leaderboard, n int) {
	t.Helper()
	const batch = 30_000
	for from := 0; from < n; from += batch {
		of := map[string][]redis.Z{}
		for i := from; i < min(from+batch, n); i++ {
			member := fmt.Sprintf("player:%07d", i)
			key := b.shardOf(member).key
			of[key] = append(of[key], redis.Z{Score: float64(rand.IntN(10_000_000)), Member: member})
		}
		_, err := c.Pipelined(background, func(p redis.Pipeliner) error {
			for key, members := range of {
				p.ZAdd(background, key, members...)
			}
			return nil
		})
		require.NoError(t, err)
	}
}

// A connection that Redis refuses is an error, not an empty board.
func TestRefusedConnection(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	s.Mini.RequireAuth("new password")
	for name, obeys := range map[string]bool{"obeys": true, "not": false} {
		b := newBoard(t, s.Client(t, func(o *redis.Options) { o.Password, o.ContextTimeoutEnabled = "old password", obeys }), 4, nil)
		n, err := b.Count(background)
		require.ErrorContains(t, err, "WRONGPASS", "%s %d", name, n)
		_, err = b.Top(background, 3)
		require.ErrorContains(t, err, "WRONGPASS")
		_, err = b.GetMany(background, "a")
		require.ErrorContains(t, err, "WRONGPASS")
	}
}

// refusing is a hook that refuses pipelines, as a circuit breaker does.
type refusing struct{ beforePipeline }

func (refusing) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(context.Context, []redis.Cmder) error { return errors.New("circuit open") }
}

func TestRefusingHook(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	c.AddHook(refusing{})
	n, err := newBoard(t, c, 4, nil).Count(background)
	require.ErrorContains(t, err, "circuit open", "%d", n)
}

func TestSentinelWithoutMaster(t *testing.T) {
	t.Parallel()
	sentinel := redistest.Mini(t)
	require.NoError(t, sentinel.Mini.Server().Register("SENTINEL", func(c *server.Peer, _ string, _ []string) { c.WriteRaw("*-1\r\n") }))
	opts := &redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{sentinel.Mini.Addr()}, ContextTimeoutEnabled: true, DialerRetries: 1,
	}
	single, cluster := redis.NewFailoverClient(opts), redis.NewFailoverClusterClient(opts)
	defer single.Close()
	defer cluster.Close()
	for name, c := range map[string]redispatterns.Client{"single": single, "cluster": cluster} {
		n, err := newBoard(t, c, 4, nil).Count(background)
		require.ErrorContains(t, err, "sentinels", "%s: %d", name, n)
	}
}
