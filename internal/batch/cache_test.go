package batch_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/batch"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// readsOfAllPackages writes some data, and returns calls that read it.
func readsOfAllPackages(t *testing.T, c *redis.Client) map[string]func(context.Context) error {
	ctx := t.Context()
	store := redistest.Must[*session.Store[visitor]](t)(session.New[visitor](c, &session.Options{UserField: "name"}))
	token := redistest.Must[*session.Session[visitor]](t)(store.Start(ctx, visitor{"ann"})).Token()
	limiter := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewFixedWindow(c, "api", ratelimit.PerHour(9), &ratelimit.Options{Timeout: redistest.Patience}))
	redistest.Must[ratelimit.Result](t)(limiter.Allow(ctx, "ann"))
	board := redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, "game", nil))
	redistest.Must[ranking.Update](t)(board.Set(ctx, "ann", 1))
	large := redistest.Must[*sharded.Leaderboard](t)(sharded.New(c, "large", 2, nil))
	require.NoError(t, large.SetMany(ctx, map[string]float64{"ann": 1}))
	locks := redistest.Must[*lock.Locker](t)(lock.New(c, &lock.Options{TTL: time.Hour}))
	t.Cleanup(func() { _ = locks.Close() })
	redistest.Must[*lock.Lease](t)(locks.Mutex("job").TryLock(ctx))
	return map[string]func(context.Context) error{
		"session Load":   func(ctx context.Context) error { _, err := store.Load(ctx, token); return err },
		"session List":   func(ctx context.Context) error { _, err := store.List(ctx, "ann"); return err },
		"ratelimit Peek": func(ctx context.Context) error { _, err := limiter.Peek(ctx, "ann"); return err },
		"ranking Get":    func(ctx context.Context) error { _, err := board.Get(ctx, "ann"); return err },
		"ranking Top":    func(ctx context.Context) error { _, err := board.Top(ctx, 3); return err },
		"ranking Count":  func(ctx context.Context) error { _, err := board.Count(ctx); return err },
		"sharded Top":    func(ctx context.Context) error { _, err := large.Top(ctx, 3); return err },
		"lock Status":    func(ctx context.Context) error { _, err := locks.Mutex("job").Status(ctx); return err },
	}
}

// A cached session would outlive its logout. go-redis caches neither pipelines nor commands that
// forbid retries, and package rediscall sends only those.
func TestClientSideCacheServesNoRead(t *testing.T) {
	for _, batched := range []bool{false, true} {
		t.Run(fmt.Sprint("batched ", batched), func(t *testing.T) {
			server, _ := redistest.Own(t)
			cache := redis.NewLocalCache(redis.CacheConfig{MaxEntries: 100})
			c := server.Client(t, asConnect, func(o *redis.Options) { o.ClientSideCache = cache })
			if batched {
				require.NoError(t, batch.Force(c))
			}
			for name, read := range readsOfAllPackages(t, c) {
				for _, ctx := range []context.Context{t.Context(), redis.WithCache(t.Context())} {
					require.NoError(t, read(ctx), name)
					require.NoError(t, read(ctx), name)
					require.Zero(t, cache.Len(), name)
				}
			}
			redistest.Eventually(t, func() bool {
				require.NoError(t, c.ZCard(t.Context(), "ranking:game").Err())
				return cache.Len() == 1
			}, "the cache holds the application's own read")
		})
	}
}
