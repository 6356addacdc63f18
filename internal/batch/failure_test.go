package batch_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/batch"
	"github.com/redispatterns/redispatterns/internal/clock"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestEachCallEndsAtItsOwnDeadline(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, server *redistest.Server) {
		c := server.Client(t, asConnect)
		w, s := tap(c), newSender(t, c)
		w.latency = time.Second
		require.NoError(t, batch.Force(c))
		w.shares(t, "incrby", func(i int) {
			began, timeout := time.Now(), time.Minute
			if i%3 == 0 {
				timeout = time.Duration(i+1) * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			if i%3 == 1 { // as in go-redis, a call that has been sent still gets its reply
				time.AfterFunc(time.Millisecond, cancel)
			}
			_, err := s.add(ctx, key(i), 1)
			assert.Equal(t, min(timeout, w.latency), time.Since(began))
			if timeout > w.latency {
				assert.NoError(t, err)
				return
			}
			assert.ErrorIs(t, err, context.DeadlineExceeded)
			assert.True(t, rediscall.MayHaveExecuted(err), "%v", err)
		})
		redistest.Sleep(w.latency)
	})
}

// fillPool takes the only connection of c.
func fillPool(t *testing.T, c *redis.Client) *redis.Conn {
	t.Helper()
	conn := c.Conn()
	require.NoError(t, conn.Exists(t.Context(), "k").Err())
	return conn
}

func TestCallThatLeavesBeforeItIsSentIsNeverExecuted(t *testing.T) {
	run := func(t *testing.T, c *redis.Client) {
		w, seen := tap(c), new(witness)
		c.AddHook(seen)
		s := batched(t, c)
		conn := fillPool(t, c)
		seen.begun.Store(0)
		leaving, leave := context.WithCancel(t.Context())
		var left, stayed sync.WaitGroup
		for i := 0; i < callers; i += 2 {
			left.Go(func() {
				_, err := s.add(leaving, key(i), 1)
				assert.ErrorIs(t, err, context.Canceled)
				assert.True(t, rediscall.IsUnsent(err), "%v", err)
			})
			stayed.Go(func() {
				sum, err := s.add(t.Context(), key(i+1), i)
				assert.NoError(t, err)
				assert.EqualValues(t, i, sum)
			})
		}
		redistest.Eventually(t, func() bool { return seen.begun.Load() == callers }, "all calls wait")
		leave()
		left.Wait()
		require.NoError(t, conn.Close())
		stayed.Wait()
		require.Greater(t, w.most("incrby"), 1, "the others stay together")
		for i := range callers {
			require.EqualValues(t, i%2, c.Exists(t.Context(), key(i)).Val(), key(i))
		}
	}
	onePool := func(o *redis.Options) { o.PoolSize = 1 }
	t.Run("miniredis", func(t *testing.T) { run(t, redistest.Mini(t).Client(t, asConnect, onePool)) })
	t.Run("redis with an ACL", func(t *testing.T) {
		server, _ := redistest.Own(t)
		admin := server.Client(t)
		require.NoError(t, admin.ACLSetUser(t.Context(), "app", "on", ">pw", "~*", "+incrby", "+exists", "+client").Err())
		run(t, server.Client(t, asConnect, onePool, func(o *redis.Options) { o.Username, o.Password = "app", "pw" }))
		require.Empty(t, redistest.Must[[]*redis.ACLLogEntry](t)(admin.ACLLog(t.Context(), 10).Result()))
	})
}

// One batched client, one rediscall.Client and one Clock serve both primaries.
func TestHangingPrimaryDoesNotAffectTheOthers(t *testing.T) {
	redistest.Slow(t)
	ctx, cluster := t.Context(), redistest.OwnCluster(t, 2, time.Minute)
	// The paused primary must not count as dead. A Cluster of Valkey 9 may fail to form with so long a timeout.
	require.NoError(t, cluster.Client(t).ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error {
		return node.ConfigSet(ctx, "cluster-node-timeout", "3600000").Err()
	}))
	for _, obeysDeadlines := range []bool{true, false} {
		c := cluster.Client(t, func(o *redis.ClusterOptions) {
			o.ContextTimeoutEnabled, o.ReadTimeout, o.PoolSize = obeysDeadlines, time.Hour, 1000
		})
		require.NoError(t, batch.Force(c))
		s := newSender(t, c)
		serverTime := clock.New(s.Client)
		const sick, healthy = "a", "b" // in the slots 15495 and 3300
		for _, key := range []string{sick, healthy} {
			redistest.Must[int64](t)(s.add(ctx, key, 1))
		}
		primary := redistest.Must[redistest.Shard](t)(cluster.ShardOf(ctx, sick)).Master
		require.NoError(t, primary.Pause())

		var stuck sync.WaitGroup
		stuck.Go(func() { _, _ = serverTime.Now(ctx, sick) })
		for range 3 { // more calls than rediscall abandons for one server
			crowd(func(int) {
				short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
				defer cancel()
				_, err := s.add(short, sick, 1)
				assert.Error(t, err)
			})
		}
		crowd(func(int) {
			stuck.Go(func() { _, _ = s.read(ctx, sick) })
			_, errTime := serverTime.Now(ctx, healthy)
			_, errAdd := s.add(ctx, healthy, 1)
			_, errRead := s.read(ctx, healthy)
			assert.NoError(t, errors.Join(errTime, errAdd, errRead))
		})
		require.NoError(t, primary.Resume())
		stuck.Wait()
	}
}

func TestFullPoolIsWaitedForOnce(t *testing.T) {
	c := redistest.Mini(t).Client(t, asConnect, func(o *redis.Options) { o.PoolSize, o.PoolTimeout = 1, 30*time.Millisecond })
	require.NoError(t, batch.Force(c))
	s := newSender(t, c)
	defer fillPool(t, c).Close()
	impatient, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	crowd(func(i int) {
		cmd := redis.NewIntCmd(t.Context(), "incrby", key(i), 1)
		if i%8 == 0 {
			assert.Error(t, s.once(impatient, cmd))
		} else {
			assert.ErrorIs(t, s.once(t.Context(), cmd), redis.ErrPoolTimeout)
		}
	})
	require.Less(t, int(c.PoolStats().Timeouts), callers/2, "one wait for each batch, not for each call")
}

func TestBrokenConnectionRepeatsNoWrite(t *testing.T) {
	ctx, server := t.Context(), redistest.Mini(t)
	proxy := server.Proxy(t)
	c := proxy.Client(t, asConnect)
	require.NoError(t, batch.Force(c))
	s := newSender(t, c)
	proxy.CloseAfter(1, "incrby")
	var unknown atomic.Int32
	crowd(func(i int) {
		sum, err := s.add(ctx, key(i), 1)
		if err != nil {
			assert.True(t, rediscall.MayHaveExecuted(err), "%v", err)
			unknown.Add(1)
			return
		}
		assert.EqualValues(t, 1, sum)
	})
	require.Positive(t, unknown.Load())

	proxy.CloseAfter(1, "get")
	crowd(func(i int) { // reads are retried
		if text, err := s.read(ctx, key(i)); err != nil {
			assert.ErrorIs(t, err, redis.Nil)
		} else {
			assert.Equal(t, "1", text)
		}
	})
	require.Equal(t, 1, proxy.Hits())
}

func TestReadsGoOnWhileWritesArePaused(t *testing.T) {
	server, _ := redistest.Own(t)
	ctx, admin := t.Context(), server.Client(t)
	s := batched(t, server.Client(t, asConnect, func(o *redis.Options) { o.PoolSize = 2 * callers }))
	require.NoError(t, admin.Do(ctx, "client", "pause", 600_000, "write").Err())
	var writes sync.WaitGroup
	crowd(func(i int) {
		writes.Go(func() {
			_, err := s.add(ctx, key(i), 1)
			assert.NoError(t, err)
		})
		_, err := s.read(ctx, key(i))
		assert.ErrorIs(t, err, redis.Nil)
	})
	require.NoError(t, admin.ClientUnpause(ctx).Err())
	writes.Wait()
}

func TestConnectionToAFormerPrimaryIsDropped(t *testing.T) {
	server, _ := redistest.Own(t)
	ctx, c := t.Context(), server.Client(t, asConnect, func(o *redis.Options) { o.PoolSize = 1 })
	require.NoError(t, batch.Force(c))
	s, primary := newSender(t, c), redistest.Mini(t).Mini
	require.NoError(t, c.Do(ctx, "replicaof", primary.Host(), primary.Port()).Err())
	before := c.ClientID(ctx).Val()
	crowd(func(i int) {
		if i == callers/2 { // not the first of its batch
			assert.ErrorContains(t, s.once(ctx, redis.NewIntCmd(ctx, "incrby", "k", 1)), "READONLY")
		} else {
			assert.NoError(t, s.once(ctx, redis.NewIntCmd(ctx, "eval", "return 1", 0)))
		}
	})
	require.NotEqual(t, before, c.ClientID(ctx).Val())
}
