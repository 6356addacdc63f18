package prommetrics_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/extra/prommetrics"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// A fixture is an empty Redis and an empty registry with the metrics.
type fixture struct {
	rdb      *memredis.Client
	registry *prometheus.Registry
	metrics  *prommetrics.Metrics
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	f := fixture{rdb: memredis.New(), registry: prometheus.NewPedanticRegistry()}
	t.Cleanup(func() { _ = f.rdb.Close() })
	var err error
	f.metrics, err = prommetrics.New(f.registry)
	require.NoError(t, err)
	return f
}

func (f fixture) scrape() string {
	response := httptest.NewRecorder()
	promhttp.HandlerFor(f.registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
	return response.Body.String()
}

func (f fixture) requireSamples(t *testing.T, samples ...string) {
	t.Helper()
	for _, sample := range samples {
		require.Contains(t, f.scrape(), "\nredispatterns_"+sample+"\n")
	}
}

// limiter returns a limiter that allows one event.
func (f fixture) limiter(t *testing.T, name string, opts ratelimit.Options) *ratelimit.Limiter {
	t.Helper()
	opts.Observe, opts.Timeout = f.metrics.ObserveLimit, time.Minute
	l, err := ratelimit.NewTokenBucket(f.rdb, name, ratelimit.PerHour(1), &opts)
	require.NoError(t, err)
	return l
}

// useAll makes every metric appear. All its keys, users and locks are called "private".
func (f fixture) useAll(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	limiter := f.limiter(t, "api", ratelimit.Options{})
	for range 3 {
		_, err := limiter.Allow(ctx, "private")
		require.NoError(t, err)
	}

	type user struct {
		Name string `redis:"name"`
	}
	store, err := session.New[user](f.rdb, &session.Options{UserField: "name", Observer: f.metrics, Timeout: time.Minute})
	require.NoError(t, err)
	sess, err := store.Start(ctx, user{"private"})
	require.NoError(t, err)
	require.NoError(t, sess.End(ctx))

	locks, err := lock.New(f.rdb, &lock.Options{Observe: f.metrics.ObserveLock, TTL: time.Hour})
	require.NoError(t, err)
	defer locks.Close()
	lease, err := locks.Mutex("private").Lock(ctx)
	require.NoError(t, err)
	_, err = locks.Mutex("private").TryLock(ctx)
	require.ErrorIs(t, err, lock.ErrNotAcquired)
	require.NoError(t, lease.Release(ctx))
}

func TestEventsAreCounted(t *testing.T) {
	f := newFixture(t)
	f.useAll(t)
	f.requireSamples(t,
		`ratelimit_decisions_total{limiter="api",result="allowed",source="redis"} 1`,
		`ratelimit_decisions_total{limiter="api",result="denied",source="redis"} 2`,
		`ratelimit_duration_seconds_count{limiter="api"} 3`,
		`session_events_total{event="started"} 1`,
		`session_events_total{event="ended"} 1`,
		`lock_events_total{event="acquired"} 1`,
		`lock_events_total{event="not_acquired"} 1`,
		`lock_events_total{event="released"} 1`,
		`lock_wait_seconds_count 2`,
		`lock_held_seconds_count 1`)
	require.NotContains(t, f.scrape(), "private")
}

func TestFailuresBeginAtZero(t *testing.T) {
	f := newFixture(t)
	f.useAll(t)
	f.requireSamples(t,
		`ratelimit_errors_total{cause="redis",limiter="api"} 0`,
		`session_events_total{event="failed"} 0`,
		`session_events_total{event="unavailable"} 0`,
		`lock_events_total{event="failed"} 0`,
		`lock_events_total{event="lost"} 0`)
}

func TestOutageIsCountedUnderEveryPolicy(t *testing.T) {
	for _, policy := range []ratelimit.FailurePolicy{ratelimit.FailWithError, ratelimit.FailOpen, ratelimit.FailClosed, ratelimit.FailLocal} {
		f := newFixture(t)
		f.rdb.SetDown(true)
		_, err := f.limiter(t, "api", ratelimit.Options{OnFailure: policy}).Allow(t.Context(), "key")
		require.Equal(t, policy == ratelimit.FailWithError, err != nil)
		f.requireSamples(t, `ratelimit_errors_total{cause="redis",limiter="api"} 1`)
	}
}

func TestOtherErrorsAreNoOutage(t *testing.T) {
	f := newFixture(t)
	f.metrics.ObserveLimit(t.Context(), ratelimit.Event{Name: "api", Err: errors.Join(ratelimit.ErrNoReply, context.Canceled)})
	f.metrics.ObserveLock(t.Context(), lock.Event{Kind: lock.Failed, Err: context.Canceled})
	f.metrics.ObserveLock(t.Context(), lock.Event{Kind: lock.Failed, Err: lock.ErrClosed})

	noPlan := func(context.Context, string) (ratelimit.Limit, error) {
		return ratelimit.Limit{}, errors.New("no plan")
	}
	_, err := f.limiter(t, "api", ratelimit.Options{LimitFor: noPlan}).Allow(t.Context(), "key")
	require.Error(t, err)

	f.requireSamples(t,
		`lock_events_total{event="failed"} 0`,
		`ratelimit_errors_total{cause="other",limiter="api"} 1`,
		`ratelimit_errors_total{cause="redis",limiter="api"} 0`)
}

func TestNameThatIsNoUTF8(t *testing.T) {
	f := newFixture(t)
	_, err := f.limiter(t, "a\xff", ratelimit.Options{}).Allow(t.Context(), "key")
	require.NoError(t, err)
	f.requireSamples(t, "ratelimit_duration_seconds_count{limiter=\"a\uFFFD\"} 1")
}

func TestNewRefuses(t *testing.T) {
	_, err := prommetrics.New(nil)
	require.ErrorContains(t, err, "the Registerer is nil")

	_, err = prommetrics.New(newFixture(t).registry)
	require.ErrorAs(t, err, new(prometheus.AlreadyRegisteredError))
}
