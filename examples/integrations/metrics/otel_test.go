package metrics

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// setUp returns an empty Redis, a meter, and a function that reads its counters by name and attributes.
func setUp(t *testing.T) (*memredis.Client, metric.Meter, func() map[string]int64) {
	rdb, reader := memredis.New(), sdk.NewManualReader()
	t.Cleanup(func() { _ = rdb.Close() })
	return rdb, sdk.NewMeterProvider(sdk.WithReader(reader)).Meter("test"), func() map[string]int64 {
		var got metricdata.ResourceMetrics
		require.NoError(t, reader.Collect(t.Context(), &got))
		counts := map[string]int64{}
		for _, m := range got.ScopeMetrics[0].Metrics {
			sum, _ := m.Data.(metricdata.Sum[int64])
			for _, point := range sum.DataPoints {
				counts[m.Name+" "+point.Attributes.Encoded(attribute.DefaultEncoder())] = point.Value
			}
		}
		return counts
	}
}

func TestLimits(t *testing.T) {
	rdb, meter, counts := setUp(t)
	observe, err := otelLimits(meter)
	require.NoError(t, err)
	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(1),
		&ratelimit.Options{Observe: observe, OnFailure: ratelimit.FailOpen, Timeout: time.Minute})
	require.NoError(t, err)
	for _, down := range []bool{false, false, true} {
		rdb.SetDown(down)
		_, err = limiter.Allow(t.Context(), "alice")
		require.NoError(t, err)
	}
	got := counts()
	require.Len(t, got, 4)
	require.EqualValues(t, 1, got["ratelimit.decisions allowed=true,limiter=api,source=redis"])
	require.EqualValues(t, 1, got["ratelimit.decisions allowed=false,limiter=api,source=redis"])
	require.EqualValues(t, 1, got["ratelimit.decisions allowed=true,limiter=api,source=failure policy"])
	require.EqualValues(t, 1, got["ratelimit.failures limiter=api,outage=true"])
}

func TestLocks(t *testing.T) {
	rdb, meter, counts := setUp(t)
	observe, err := otelLocks(meter)
	require.NoError(t, err)
	locks, err := lock.New(rdb, &lock.Options{Observe: observe})
	require.NoError(t, err)
	defer locks.Close()
	require.NoError(t, lock.Do(t.Context(), locks.Mutex("report").Lock, func(context.Context, *lock.Lease) error { return nil }))
	require.Equal(t, map[string]int64{"lock.events event=acquired": 1, "lock.events event=released": 1}, counts())
}

func TestSessions(t *testing.T) {
	rdb, meter, counts := setUp(t)
	observer, err := otelSessions(meter)
	require.NoError(t, err)
	store, err := session.New[struct{}](rdb, &session.Options{Observer: observer})
	require.NoError(t, err)
	sess, err := store.Start(t.Context(), struct{}{})
	require.NoError(t, err)
	rdb.SetDown(true)
	_, err = store.Load(t.Context(), sess.Token())
	require.Error(t, err)
	require.Equal(t, map[string]int64{"session.events event=started": 1, "session.events event=unavailable": 1}, counts())
}
