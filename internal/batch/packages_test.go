package batch_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/batch"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/topology"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func addToServers(t *testing.T, c redispatterns.Client, hook redis.Hook) {
	t.Helper()
	require.NoError(t, topology.ForEachMaster(t.Context(), c, func(_ context.Context, server topology.Client) error {
		server.(*redis.Client).AddHook(hook)
		return nil
	}))
}

// The hot paths must stay within the commands, arguments and replies that can join a batch.
func TestPackagesAreBatchedAfterConnect(t *testing.T) {
	for name, addr := range map[string]func(*testing.T) string{
		"one server": func(t *testing.T) string { _, p := redistest.Own(t); return p.Addr },
		"cluster":    func(t *testing.T) string { return redistest.ThreeMasters(t).Addrs[0] },
	} {
		t.Run(name, func(t *testing.T) {
			c := redistest.Must[redis.UniversalClient](t)(redispatterns.Connect(t.Context(), addr(t)))
			defer c.Close()
			w := new(wire)
			addToServers(t, c, w)
			require.NoError(t, redispatterns.Batch(c))
			t.Run("lock", func(t *testing.T) { batchesLocks(t, c, w) })
			t.Run("ratelimit", func(t *testing.T) { batchesLimits(t, c, w) })
			t.Run("session", func(t *testing.T) { batchesSessions(t, c, w) })
			t.Run("ranking", func(t *testing.T) { batchesBoards(t, c, w) })
		})
	}
}

func batchesLocks(t *testing.T, c redispatterns.Client, w *wire) {
	locks := redistest.Must[*lock.Locker](t)(lock.New(c, nil))
	defer locks.Close()
	for _, command := range []string{"set", "evalsha"} {
		w.shares(t, command, func(int) {
			if lease, err := locks.Mutex(redistest.ID()).Lock(t.Context()); assert.NoError(t, err) {
				assert.NoError(t, lease.Release(t.Context()))
			}
		})
	}
}

func batchesLimits(t *testing.T, c redispatterns.Client, w *wire) {
	must := redistest.Must[*ratelimit.Limiter](t)
	limit, opts := ratelimit.Limit{Events: 100_000, Per: time.Hour}, &ratelimit.Options{Timeout: redistest.Patience}
	for limiter, command := range map[*ratelimit.Limiter]string{
		must(ratelimit.NewFixedWindow(c, redistest.ID(), limit, opts)):    "incrby",
		must(ratelimit.NewTokenBucket(c, redistest.ID(), limit, opts)):    "evalsha",
		must(ratelimit.NewSlidingCounter(c, redistest.ID(), limit, opts)): "evalsha",
		must(ratelimit.NewSlidingWindow(c, redistest.ID(), limit, opts)):  "evalsha",
	} {
		w.shares(t, command, func(i int) {
			result, err := limiter.Allow(t.Context(), key(i))
			assert.NoError(t, err)
			assert.True(t, result.Allowed)
		})
	}
}

type visitor struct {
	Name string `redis:"name"`
}

func batchesSessions(t *testing.T, c redispatterns.Client, w *wire) {
	store := redistest.Must[*session.Store[visitor]](t)(session.New[visitor](c, nil))
	var tokens [callers]string
	w.shares(t, "evalsha", func(i int) {
		if sess, err := store.Start(t.Context(), visitor{key(i)}); assert.NoError(t, err) {
			tokens[i] = sess.Token()
		}
	})
	w.shares(t, "hgetall", func(i int) {
		if sess, err := store.Load(t.Context(), tokens[i]); assert.NoError(t, err) {
			assert.Equal(t, key(i), sess.Data.Name)
		}
	})
}

func batchesBoards(t *testing.T, c redispatterns.Client, w *wire) {
	board := redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, redistest.ID(), nil))
	var scores [callers]float64
	w.shares(t, "evalsha", func(i int) {
		scores[i] += float64(i)
		update, err := board.Increment(t.Context(), key(i), float64(i))
		assert.NoError(t, err)
		assert.Equal(t, scores[i], update.Score)
	})
	w.shares(t, "zscore", func(i int) {
		standing, err := board.Get(t.Context(), key(i))
		assert.NoError(t, err)
		assert.Equal(t, scores[i], standing.Score)
	})
}

func TestSlotMoves(t *testing.T) {
	const tag = "{moving}"
	ctx, cluster := t.Context(), redistest.OwnCluster(t, 3, time.Minute)
	var reader, writer sender // apart, so that each meets the redirections
	for _, s := range []*sender{&reader, &writer} {
		c := cluster.Client(t)
		require.NoError(t, batch.Force(c))
		*s = newSender(t, c)
	}
	count := func(want int) {
		crowd(func(i int) {
			sum, err := writer.add(ctx, tag+key(i), 1)
			assert.NoError(t, err)
			assert.EqualValues(t, want, sum)
			text, err := reader.read(ctx, tag+key(i))
			assert.NoError(t, err)
			assert.Equal(t, strconv.Itoa(want), text)
		})
	}
	count(1)
	migration := redistest.Must[*redistest.Migration](t)(cluster.Migrate(ctx, tag))
	redistest.Must[int](t)(migration.MoveKeys(ctx))
	count(2) // ASK
	require.NoError(t, migration.Finish(ctx))
	count(3) // MOVED
}
