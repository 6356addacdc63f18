package prommetrics_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/redispatterns/redispatterns/extra/prommetrics"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func Example() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	type User struct {
		ID int64 `redis:"user_id"`
	}

	registry := prometheus.NewRegistry() // or prometheus.DefaultRegisterer
	metrics, err := prommetrics.New(registry)
	if err != nil {
		log.Fatal(err)
	}
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id", Observer: metrics})
	if err != nil {
		log.Fatal(err)
	}
	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerMinute(100), &ratelimit.Options{Observe: metrics.ObserveLimit})
	if err != nil {
		log.Fatal(err)
	}
	locks, err := lock.New(rdb, &lock.Options{Observe: metrics.ObserveLock})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()

	rdb.SetDown(true)
	store.Start(ctx, User{ID: 42})
	limiter.Allow(ctx, "alice")
	locks.Mutex("report").TryLock(ctx)

	scrape := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(scrape.Body.String()) {
		if strings.HasPrefix(line, "redispatterns_") && strings.HasSuffix(line, " 1\n") {
			fmt.Print(line)
		}
	}
	// Output:
	// redispatterns_lock_events_total{event="failed"} 1
	// redispatterns_ratelimit_errors_total{cause="redis",limiter="api"} 1
	// redispatterns_session_events_total{event="unavailable"} 1
}
