package main

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// Redis 7.0 lists the old primary as a shard without slots until it returns or is forgotten.
func TestScansAfterAClusterFailover(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	ctx, cluster := t.Context(), redistest.Replicated(t, 2*time.Second)
	cluster.Nodes[0].Kill()
	var admins []*redis.Client
	for _, addr := range cluster.Addrs[1:] {
		admin := redis.NewClient(&redis.Options{Addr: addr})
		defer admin.Close()
		admins = append(admins, admin)
	}
	for _, admin := range admins {
		redistest.Eventually(t, func() bool {
			//lint:ignore SA1019 Unlike CLUSTER SHARDS, it lists the owners in the order of their slots.
			slots := admin.ClusterSlots(ctx).Val()
			return len(slots) == 3 && slots[0].Nodes[0].Addr != cluster.Addrs[0] &&
				strings.Contains(admin.ClusterNodes(ctx).Val(), "master,fail ") &&
				strings.Contains(admin.ClusterInfo(ctx).Val(), "cluster_state:ok")
		}, "the replica has taken over")
		require.NoError(t, admin.ConfigSet(ctx, "cluster-node-timeout", "60000").Err())
	}

	rdb := redistest.Must[redis.UniversalClient](t)(redispatterns.Connect(ctx, cluster.Addrs[1]))
	defer rdb.Close()
	type user struct {
		ID string `redis:"user_id"`
	}
	store := redistest.Must[*session.Store[user]](t)(session.New[user](rdb, &session.Options{UserField: "user_id"}))
	const sessions = 30
	for range sessions {
		redistest.Must[*session.Session[user]](t)(store.Start(ctx, user{"ann"}))
	}
	countSessions := func() (n int) {
		for _, err := range store.All(ctx) {
			require.NoError(t, err)
			n++
		}
		return n
	}
	require.Equal(t, sessions, countSessions())
	_, err := redispatterns.Check(ctx, rdb)
	require.NoError(t, err)

	_, err = redistest.Must[*ranking.Leaderboard](t)(ranking.New(rdb, "arena", nil)).Set(ctx, "ann", 1)
	require.NoError(t, err)
	_, err = redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(1), nil)).Allow(ctx, "ann")
	require.NoError(t, err)
	locks := redistest.Must[*lock.Locker](t)(lock.New(rdb, nil))
	defer locks.Close()
	_, err = locks.Mutex("report").TryLock(ctx)
	require.NoError(t, err)

	o := operator{t, cluster.Addrs[1]}
	for line, want := range map[string]string{
		"usage": "ranking    1 ", "boards list": "arena", "limits list": "api", "limits show api ann": "1 of 1 tokens", "locks list": "report",
	} {
		require.Contains(t, o.text(line), want, line)
	}
	require.Equal(t, 1, call(ctx, "-url", o.url, "check").code, "the servers have findings, but all are inspected")
	o.text("boards remove arena ann -apply")
	require.NotContains(t, o.text("boards list"), "arena")
	o.text("limits reset api -all -apply")
	require.NotContains(t, o.text("limits list"), "api")
	o.text("sessions end -all -apply")
	require.Zero(t, countSessions())
}
