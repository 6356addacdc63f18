package memredis_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
)

func TestPublishDoesNotOvertakeASubscription(t *testing.T) {
	for _, length := range []int{1, 600} { // 600 names take several writes
		synctest.Test(t, func(t *testing.T) {
			ctx, rdb := t.Context(), memredis.New()
			defer rdb.Close()
			names := make([]string, length)
			for i := range names {
				names[i] = fmt.Sprintf("news%03d", i)
			}
			requireReceivers := func(want int64) {
				t.Helper()
				require.Equal(t, want, rdb.Publish(ctx, names[length-1], "").Val())
			}
			subscription := rdb.Subscribe(ctx)
			defer subscription.Close()
			for range 5 {
				require.NoError(t, subscription.Subscribe(ctx, names...))
				requireReceivers(1)
				require.NoError(t, subscription.Ping(ctx)) // its reply must not pass for that of the next command
				require.NoError(t, subscription.Unsubscribe(ctx, names...))
				requireReceivers(0)
				require.NoError(t, subscription.PSubscribe(ctx, names...))
				requireReceivers(1)
				require.NoError(t, subscription.PUnsubscribe(ctx))
				requireReceivers(0)
			}
			first, err := subscription.Receive(ctx)
			require.NoError(t, err)
			require.Equal(t, &redis.Subscription{Kind: "subscribe", Channel: names[0], Count: 1}, first)
		})
	}
}

func TestShardedSubscriptionFailsInsteadOfHanging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		subscription := rdb.SSubscribe(t.Context(), "news")
		defer subscription.Close()
		_, err := subscription.Receive(t.Context())
		require.ErrorContains(t, err, "unknown command")
	})
}
