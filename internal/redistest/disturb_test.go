package redistest_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestHoldMigration(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	cluster, ctx := redistest.OwnCluster(t, 3, time.Minute), t.Context()
	c := cluster.Client(t)
	for _, keys := range redistest.Placements {
		key := redistest.ID()
		require.NoError(t, c.Set(ctx, key, "kept", 0).Err())
		old := redis.NewClient(&redis.Options{Addr: redistest.Must[redistest.Shard](t)(cluster.ShardOf(ctx, key)).Master.Addr})
		defer old.Close()

		finish := cluster.HoldMigration(t, key, keys)
		require.ErrorContains(t, old.Get(ctx, "{"+key+"}missing").Err(), "ASK")
		require.Equal(t, keys == redistest.KeysOnOldMaster, old.Get(ctx, key).Val() == "kept")
		require.Equal(t, "kept", c.Get(ctx, key).Val())

		finish()
		require.ErrorContains(t, old.Get(ctx, key).Err(), "MOVED")
		require.Equal(t, "kept", c.Get(ctx, key).Val())
	}
}
