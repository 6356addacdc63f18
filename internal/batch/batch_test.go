package batch_test

import (
	"context"
	"math"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/batch"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestUnsuitableClients(t *testing.T) {
	c := redistest.Mini(t).Client(t)
	require.EqualError(t, redispatterns.Batch(nil), "redispatterns: batch: the client is nil")
	require.ErrorContains(t, redispatterns.Batch((*redis.ClusterClient)(nil)), "the client is nil")
	pipeliner := redistest.Must[*redis.AutoPipeliner](t)(c.AutoPipeline())
	require.ErrorContains(t, redispatterns.Batch(pipeliner), "is a *redis.AutoPipeliner; pass the *redis.Client")
	require.Error(t, redispatterns.Batch(struct{ redispatterns.Client }{c}))
}

func TestEachCallGetsItsOwnReply(t *testing.T) {
	redistest.Run(t, func(t *testing.T, server *redistest.Server) {
		ctx, c, prefix := t.Context(), server.Client(t, asConnect), redistest.ID()
		w, s := tap(c), batched(t, struct{ *redis.Client }{c})
		require.NoError(t, c.HSet(ctx, prefix+"hash", "a", 1).Err())
		var sums [callers]int
		step := func(i int) {
			if i%3 == 0 {
				_, err := s.add(ctx, prefix+"hash", 1)
				assert.ErrorContains(t, err, "WRONGTYPE")
				_, err = s.read(ctx, prefix+"missing")
				assert.ErrorIs(t, err, redis.Nil)
			}
			sums[i] += i
			sum, err := s.add(ctx, prefix+key(i), i)
			assert.NoError(t, err)
			assert.EqualValues(t, sums[i], sum)
			text, err := s.read(ctx, prefix+key(i))
			assert.NoError(t, err)
			assert.Equal(t, strconv.Itoa(sums[i]), text)
		}
		w.shares(t, "incrby", step)
		w.shares(t, "get", step)
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
		for range 5 {
			crowd(step)
		}
	})
}

func TestEveryTypeOfReply(t *testing.T) {
	ctx, server := t.Context(), redistest.Mini(t)
	plain, c := server.Client(t), server.Client(t, asConnect)
	require.NoError(t, batch.Force(c))
	require.NoError(t, plain.ZAdd(ctx, "z", redis.Z{Member: "m", Score: 1.5}).Err())
	require.NoError(t, plain.HSet(ctx, "h", "f", "v").Err())
	for _, cmd := range []redis.Cmder{
		redis.NewIntCmd(ctx, "zcard", "z"), redis.NewBoolCmd(ctx, "exists", "z"), redis.NewFloatCmd(ctx, "zscore", "z", "m"),
		redis.NewStringCmd(ctx, "hget", "h", "f"), redis.NewStatusCmd(ctx, "type", "h"), redis.NewCmd(ctx, "hget", "h", "f"),
		redis.NewIntSliceCmd(ctx, "eval", "return {1, 2}", 0), redis.NewStringSliceCmd(ctx, "zrange", "z", 0, -1),
		redis.NewZSliceCmd(ctx, "zrange", "z", 0, -1, "withscores"), redis.NewSliceCmd(ctx, "hmget", "h", "f", "g"),
		redis.NewMapStringStringCmd(ctx, "hgetall", "h"), redis.NewDurationCmd(ctx, time.Millisecond, "pttl", "h"),
	} {
		want := cmd.Clone()
		require.NoError(t, plain.Process(ctx, want))
		require.NoError(t, newSender(t, c).once(ctx, cmd))
		require.Equal(t, want.String(), cmd.String())
	}
}

// A default client has a pool for pipelines, which shows what has been batched.
func TestLoneCallsAndOtherCommandsAreSentAsBefore(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), redistest.Patience)
	defer cancel()
	c := redistest.Mini(t).Client(t)
	s := batched(t, c)
	for i := range 10 {
		redistest.Must[int64](t)(s.add(ctx, key(i), 1))
	}
	crowd(func(i int) { assert.NoError(t, c.IncrBy(ctx, key(i), 1).Err()) })
	require.Zero(t, c.PoolStats().PipelineStats.TotalConns)
}

func TestHooksSeeEachCallerWheneverTheyAreAdded(t *testing.T) {
	for name, open := range map[string]func(*testing.T, *wire, *witness) redis.UniversalClient{
		"one server": func(t *testing.T, w *wire, early *witness) redis.UniversalClient {
			c := redistest.Mini(t).Client(t, asConnect)
			c.AddHook(w)
			c.AddHook(early)
			return c
		},
		"cluster": func(t *testing.T, w *wire, early *witness) redis.UniversalClient {
			c := redistest.ThreeMasters(t).Client(t)
			c.OnNewNode(func(node *redis.Client) { node.AddHook(w); node.AddHook(early) })
			return c
		},
		"ring": func(t *testing.T, w *wire, early *witness) redis.UniversalClient {
			c := redistest.Ring(t)
			for _, shard := range c.GetShardClients() {
				shard.AddHook(w)
				shard.AddHook(early)
			}
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, witnesses, prefix := new(wire), []*witness{{}}, redistest.ID()
			c := open(t, w, witnesses[0])
			s := batched(t, c)
			var calls atomic.Int64
			step := func(i int) {
				ctx := context.WithValue(t.Context(), callerKey{}, prefix+key(i))
				_, err := s.add(ctx, prefix+key(i), 1)
				assert.NoError(t, err)
				_, err = s.read(ctx, prefix+key(i))
				assert.NoError(t, err)
				calls.Add(2)
			}
			for range 3 {
				w.shares(t, "incrby", step)
				w.shares(t, "get", step)
				want := calls.Swap(0)
				for _, seen := range witnesses {
					require.Equal(t, want, seen.right.Swap(0))
					require.Zero(t, seen.wrong.Load())
				}
				late, onServers := new(witness), new(witness)
				c.AddHook(late)
				addToServers(t, c, onServers)
				witnesses = append(witnesses, late, onServers)
			}
		})
	}
}

// A chainSpy notes which of the chains that were built with it runs a pipeline.
type chainSpy struct {
	witness
	built, used int
}

func (s *chainSpy) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	s.built++
	n := s.built
	return func(ctx context.Context, cmds []redis.Cmder) error {
		s.used = n
		return next(ctx, cmds)
	}
}

// go-redis does not document this order, on which the hook relies.
func TestGoRedisBuildsThePlainPipelineFirst(t *testing.T) {
	ctx, server := t.Context(), redistest.Mini(t)
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{server.Options().Addr}})
	defer cluster.Close()
	exists := func(p redis.Pipeliner) error { return p.Exists(ctx, "k").Err() }
	for _, c := range []redis.UniversalClient{server.Client(t), cluster, redistest.Ring(t)} {
		redistest.Must[[]redis.Cmder](t)(c.Pipelined(ctx, exists)) // a handshake builds chains too
		spy := new(chainSpy)
		c.AddHook(spy)
		require.Equal(t, 2, spy.built, "%T", c)
		redistest.Must[[]redis.Cmder](t)(c.Pipelined(ctx, exists))
		require.Equal(t, 1, spy.used, "%T", c)
	}
}

func TestSecondCallAddsNoHook(t *testing.T) {
	c, spy := redistest.Mini(t).Client(t), new(chainSpy)
	c.AddHook(spy)
	batched(t, c)
	built := spy.built
	batched(t, c)
	batched(t, struct{ *redis.Client }{c})
	require.Equal(t, built, spy.built)
}

func TestCopiesDoNotAddHooksWithoutEnd(t *testing.T) {
	log, c := redistest.CaptureLog(t), redistest.Mini(t).Client(t, asConnect)
	w, s := tap(c), batched(t, c)
	for range 100 {
		copied := newSender(t, c.WithTimeout(time.Minute))
		for range 2 {
			redistest.Must[int64](t)(copied.add(t.Context(), "k", 1))
		}
	}
	require.Len(t, log.Lines(), 1)
	require.Contains(t, log.Lines()[0], "no longer batched")
	w.shares(t, "incrby", func(i int) { _, _ = s.add(t.Context(), key(i), 1) })
}

func TestClosedClientIsCollected(t *testing.T) {
	c := redis.NewClient(redistest.Mini(t).Options())
	require.NoError(t, redispatterns.Batch(c))
	require.NoError(t, c.Close())
	options := weak.Make(c.Options())
	redistest.Eventually(t, func() bool { runtime.GC(); return options.Value() == nil }, "the client is collected")
}

// A batch that is too long deadlocks here.
func TestLargeArgumentsOnAnUnbufferedConnection(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, server *redistest.Server) {
		ctx, c := t.Context(), server.Client(t, asConnect)
		w, s := tap(c), batched(t, c)
		w.latency = time.Millisecond
		long := strings.Repeat("x", 1000)
		for _, value := range []any{long, []byte(long), rediscall.Secret(long), -math.MaxFloat64, math.MinInt} {
			w.shares(t, "set", func(i int) {
				switch i {
				case 10:
					assert.NoError(t, s.once(ctx, redis.NewStatusCmd(ctx, "set", key(i), strings.Repeat(long, 9))))
				case 20:
					assert.ErrorContains(t, s.once(ctx, redis.NewStatusCmd(ctx, "set", key(i), struct{}{})), "can't marshal")
				default:
					assert.NoError(t, s.once(ctx, redis.NewStatusCmd(ctx, "set", key(i), value)))
				}
			})
		}
	})
}
