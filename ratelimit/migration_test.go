package ratelimit_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A duringMove writes data before the slot of the prefix begins to move. The function that it returns
// runs during the move.
type duringMove func(t *testing.T, rdb redis.UniversalClient, prefix string) func(t *testing.T)

// The move does not end before the operations have, so none of them may wait for it.
func TestEveryOperationWhileTheSlotMoves(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	scenarios := map[string]duringMove{"a log of old entries": logOfOldEntries, "a log with missing entries": logWithMissingEntries}
	for name, build := range algorithms {
		scenarios[name+", main key"] = everyOperation(build, false)
		scenarios[name+", sibling"] = everyOperation(build, true)
		scenarios[name+", block"] = blockAndReset(build)
	}
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	for _, placement := range redistest.Placements {
		t.Run(string(placement), func(t *testing.T) {
			rdb, tag := cluster.Client(t, func(o *redis.ClusterOptions) { o.ReadTimeout = time.Minute }), "{"+string(placement)+"}"
			checks := map[string]func(*testing.T){}
			for name, prepare := range scenarios {
				checks[name] = prepare(t, rdb, tag+name+":")
			}
			cluster.HoldMigration(t, tag, placement)
			for name, check := range checks {
				t.Run(name, check)
			}
		})
	}
}

// everyOperation uses a key that has events and a new one. With inSibling, another period has their main keys.
func everyOperation(build constructor, inSibling bool) duringMove {
	return func(t *testing.T, rdb redis.UniversalClient, prefix string) func(*testing.T) {
		opts := &ratelimit.Options{Prefix: prefix}
		if inSibling {
			other := must(t)(ratelimit.NewSlidingCounter(rdb, "other", perDay(1), &ratelimit.Options{Prefix: prefix, Timeout: time.Minute}))
			take(t, other, "known", 1)
			take(t, other, "new", 1)
		}
		l := must(t)(build(rdb, "x", perCentury(10), opts))
		early := take(t, l, "known", 3)
		return func(t *testing.T) {
			require.Equal(t, 7, peek(t, l, "known").Remaining)
			require.NoError(t, early.Refund(ctx))
			for _, key := range []string{"known", "new"} {
				require.Equal(t, 10, peek(t, l, key).Remaining, key)
				r := take(t, l, key, 2)
				require.NoError(t, r.SetCost(ctx, 4))
				r, err := l.Wait(ctx, key)
				require.NoError(t, err)
				require.Equal(t, 5, r.Remaining, key)
				require.False(t, take(t, l, key, 6).Allowed, key)
				require.True(t, take(t, l, key, 5).Allowed, key)

				denied, err := ratelimit.AllowAll(ctx, l.For(key+" too"), l.For(key))
				require.NoError(t, err)
				require.False(t, denied.Allowed)
				require.Equal(t, 10, peek(t, l, key+" too").Remaining, "AllowAll refunds")

				require.NoError(t, l.Reset(ctx, key))
				require.Equal(t, 9, take(t, l, key, 1).Remaining, key)
			}
		}
	}
}

func blockAndReset(build constructor) duringMove {
	return func(t *testing.T, rdb redis.UniversalClient, prefix string) func(*testing.T) {
		l := must(t)(build(rdb, "x", perCentury(3), &ratelimit.Options{Prefix: prefix, BlockFor: time.Hour}))
		block := func(t *testing.T, key string) {
			require.True(t, take(t, l, key, 2).Allowed)
			require.False(t, take(t, l, key, 2).Allowed)
		}
		block(t, "before")
		return func(t *testing.T) {
			block(t, "during")
			for _, key := range []string{"before", "during"} {
				require.False(t, take(t, l, key, 1).Allowed, key)
				require.NoError(t, l.Reset(ctx, key))
				require.True(t, take(t, l, key, 3).Allowed, key)
			}
		}
	}
}

// A log outlives its entries if its newest one was refunded. Removing them all deletes the key.
func logOfOldEntries(t *testing.T, rdb redis.UniversalClient, prefix string) func(*testing.T) {
	l, key := must(t)(algorithms["sliding window"](rdb, "x", perDay(3), &ratelimit.Options{Prefix: prefix})), prefix+"u"
	take(t, l, "u", 3)
	for _, entry := range rdb.ZRange(ctx, key, 0, -1).Val() {
		require.NoError(t, rdb.ZIncrBy(ctx, key, -float64(24*time.Hour.Microseconds()), entry).Err())
	}
	require.NoError(t, rdb.Expire(ctx, key, time.Hour).Err())
	return func(t *testing.T) {
		require.Equal(t, 2, take(t, l, "u", 1).Remaining)
		require.EqualValues(t, 1, rdb.ZCard(ctx, key).Val())
		require.Greater(t, rdb.TTL(ctx, key).Val(), 23*time.Hour)
	}
}

// A correction whose reply was lost has removed some entries, so a refund deletes the key with fewer.
func logWithMissingEntries(t *testing.T, rdb redis.UniversalClient, prefix string) func(*testing.T) {
	l := must(t)(algorithms["sliding window"](rdb, "x", perDay(3), &ratelimit.Options{Prefix: prefix}))
	r := take(t, l, "u", 3)
	require.NoError(t, rdb.ZPopMax(ctx, prefix+"u").Err())
	return func(t *testing.T) {
		require.NoError(t, r.Refund(ctx))
		require.Equal(t, 3, peek(t, l, "u").Remaining)
	}
}
