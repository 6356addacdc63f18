package rediscall_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestPipelined(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p, ctx, key := s.Proxy(t), context.Background(), redistest.ID()
		c, n := client(t, p.Client(t)), 0
		sum := func(ctx context.Context) (int64, error) {
			n++
			a, b := redis.NewIntCmd(ctx, "incr", key), redis.NewIntCmd(ctx, count.Args(script.Keys{key})...)
			err := c.Pipelined(ctx, a, b)
			return a.Val() + b.Val(), err
		}
		_, err := rediscall.RetryIfNotExecuted(ctx, c, key, sum)
		if redis.HasErrorPrefix(err, "NOSCRIPT") { // the first test to use the script
			_, err = count.Int(ctx, c, script.Keys{key})
		}
		require.NoError(t, err)
		require.NoError(t, s.Client(t).Del(ctx, key).Err())

		p.DropReplies(1, "incr")
		_, err = rediscall.RetryIfNotExecuted(ctx, c, key, sum)
		require.True(t, rediscall.MayHaveExecuted(err), "%v", err)
		p.DropReplies(1, "incr")
		n = 0
		got, err := rediscall.Retry(ctx, c, key, sum)
		require.NoError(t, err)
		require.Equal(t, 2, n)
		require.EqualValues(t, 5+6, got)
	})
}

// One server of a Ring refuses connections; the other replies nil.
func TestRingWithAServerThatRefuses(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	a, b := redistest.Mini(t), redistest.Mini(t)
	ring := redis.NewRing(&redis.RingOptions{Password: "old", Addrs: map[string]string{"a": a.Mini.Addr(), "b": b.Mini.Addr()}, HeartbeatFrequency: time.Hour})
	defer ring.Close()
	a.Mini.RequireAuth("new")
	b.Mini.RequireAuth("old")
	c, err := rediscall.NewClient(ring, time.Second)
	require.NoError(t, err)
	key := func(addr string) string {
		for i := 0; ; i++ {
			k := fmt.Sprint("k", i)
			s, err := ring.GetShardClientForKey(k)
			require.NoError(t, err)
			if s.Options().Addr == addr {
				return k
			}
		}
	}
	ka, kb := key(a.Mini.Addr()), key(b.Mini.Addr())
	for i := range 20 {
		one, two := redis.NewIntCmd(ctx, "zcard", ka), redis.NewFloatCmd(ctx, "zscore", kb, "m")
		err := c.Pipelined(ctx, one, two)
		require.Error(t, one.Err(), "%d: the refused server seems empty; pipeline: %v, other: %v", i, err, two.Err())
	}
}

func TestPipelineThatAHookRefuses(t *testing.T) {
	t.Parallel()
	ctx, rdb, open := t.Context(), redistest.Mini(t).Client(t), errors.New("the circuit is open")
	rdb.AddHook(redistest.Around(func(cmds []redis.Cmder, _ func() error) error {
		for _, cmd := range cmds {
			assert.NoError(t, cmd.Err(), "a trace would record this error")
		}
		return open
	}))
	a, b := redis.NewIntCmd(ctx, "zcard", "a"), redis.NewIntCmd(ctx, "zcard", "b")
	require.ErrorIs(t, client(t, rdb).Pipelined(ctx, a, b), open)
	require.ErrorIs(t, a.Err(), open)
	require.ErrorIs(t, b.Err(), open)
}

func TestNilThatAHookWraps(t *testing.T) {
	t.Parallel()
	ctx, rdb := t.Context(), redistest.Mini(t).Client(t)
	rdb.AddHook(redistest.WrapErrors)
	missing, other := redis.NewStringCmd(ctx, "get", "a"), redis.NewIntCmd(ctx, "incr", "b")
	require.Equal(t, redis.Nil, client(t, rdb).Process(ctx, missing))
	require.Equal(t, redis.Nil, client(t, rdb).Pipelined(ctx, missing, other))
	require.Equal(t, redis.Nil, missing.Err())
	require.NoError(t, other.Err())
}

func TestReusedPipelineIsEmptyAndHasNewHooks(t *testing.T) {
	t.Parallel()
	s, ctx := redistest.Mini(t), t.Context()
	redisClient := s.Client(t)
	c := redistest.Must[*rediscall.Client](t)(rediscall.NewClient(redisClient, time.Minute))
	require.Error(t, c.Pipelined(ctx, redis.NewIntCmd(ctx, "incr", "k"), redis.NewCmd(ctx, "unknown")))
	trips := redistest.Count(redisClient)
	for want := range int64(3) {
		incr := redis.NewIntCmd(ctx, "incr", "k")
		require.NoError(t, c.Pipelined(ctx, incr))
		require.Equal(t, want+2, incr.Val())
	}
	require.Equal(t, []string{"incr", "incr", "incr"}, trips.Commands())
}
