package metrics

import (
	"context"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func TestPrometheus(t *testing.T) {
	t.Parallel()
	rdb, registry, ctx := newRedis(t), prometheus.NewRegistry(), context.Background()
	useLock(t, rdb, prometheusLocks(registry))
	limiter, err := ratelimit.NewFixedWindow(rdb, "api", ratelimit.PerHour(1), &ratelimit.Options{Observe: prometheusLimits(registry)})
	require.NoError(t, err)
	for range 2 {
		_, err = limiter.Allow(ctx, "alice")
		require.NoError(t, err)
	}
	n, err := testutil.GatherAndCount(registry, "lock_events_total", "ratelimit_decisions_total")
	require.NoError(t, err)
	require.Equal(t, 4, n, "acquired, released, allowed, denied")
}

func TestOpenTelemetry(t *testing.T) {
	t.Parallel()
	reader, ctx := sdk.NewManualReader(), context.Background()
	observe, err := otelLocks(sdk.NewMeterProvider(sdk.WithReader(reader)).Meter("test"))
	require.NoError(t, err)
	useLock(t, newRedis(t), observe)
	var got metricdata.ResourceMetrics
	require.NoError(t, reader.Collect(ctx, &got))
	events := got.ScopeMetrics[0].Metrics[0].Data.(metricdata.Sum[int64])
	require.Len(t, events.DataPoints, 2, "acquired and released")
}

func TestSessions(t *testing.T) {
	t.Parallel()
	registry, reader, ctx := prometheus.NewRegistry(), sdk.NewManualReader(), context.Background()
	otel, err := otelSessions(sdk.NewMeterProvider(sdk.WithReader(reader)).Meter("test"))
	require.NoError(t, err)
	for _, observer := range []session.Observer{prometheusSessions(registry), otel} {
		store, err := session.New[struct{}](newRedis(t), &session.Options{Observer: observer})
		require.NoError(t, err)
		sess, err := store.Start(ctx, struct{}{})
		require.NoError(t, err)
		require.NoError(t, sess.End(ctx))
	}
	n, err := testutil.GatherAndCount(registry, "session_events_total")
	require.NoError(t, err)
	require.Equal(t, 2, n, "started and ended")
	var got metricdata.ResourceMetrics
	require.NoError(t, reader.Collect(ctx, &got))
	require.Len(t, got.ScopeMetrics[0].Metrics[0].Data.(metricdata.Sum[int64]).DataPoints, 2)
}

func newRedis(t *testing.T) *redis.Client {
	t.Helper()
	rdb := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
	t.Cleanup(func() { _ = rdb.Close() })
	return rdb
}

func useLock(t *testing.T, rdb *redis.Client, observe func(context.Context, lock.Event)) {
	t.Helper()
	locks, err := lock.New(rdb, &lock.Options{Observe: observe})
	require.NoError(t, err)
	defer locks.Close()
	require.NoError(t, lock.Do(context.Background(), locks.Mutex("report").Lock, func(context.Context, *lock.Lease) error { return nil }))
}
