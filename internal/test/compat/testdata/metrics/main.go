// Metrics observes one event of each kind, and prints what Prometheus would scrape. It is built in the
// module extra/prommetrics of a release or of the working tree.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http/httptest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/redispatterns/redispatterns/extra/prommetrics"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func main() {
	ctx, registry := context.Background(), prometheus.NewRegistry()
	metrics, err := prommetrics.New(registry) // It creates the series of sessions and locks at zero.
	if err != nil {
		log.Fatal(err)
	}
	for source := ratelimit.FromRedis; source <= ratelimit.FromPrefetch; source++ {
		for _, allowed := range []bool{false, true} {
			metrics.ObserveLimit(ctx, ratelimit.Event{Name: "api", Result: ratelimit.Result{Allowed: allowed, Source: source}})
		}
	}
	for _, err := range []error{ratelimit.ErrUnavailable, errors.New("no plan")} {
		metrics.ObserveLimit(ctx, ratelimit.Event{Name: "api", Err: err})
	}
	response := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
	fmt.Print(response.Body)
}
