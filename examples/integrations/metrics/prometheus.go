package metrics

import (
	"context"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// prometheusLocks returns a function for lock.Options.Observe.
func prometheusLocks(registry prometheus.Registerer) func(context.Context, lock.Event) {
	events := promauto.With(registry).NewCounterVec(prometheus.CounterOpts{Name: "lock_events_total"}, []string{"event"})
	waited := promauto.With(registry).NewHistogram(prometheus.HistogramOpts{Name: "lock_wait_seconds"})
	return func(_ context.Context, e lock.Event) {
		events.WithLabelValues(e.Kind.String()).Inc() // not the lock's name, which would create too many time series
		if e.Kind == lock.Acquired {
			waited.Observe(e.Waited.Seconds())
		}
	}
}

// prometheusLimits returns a function for ratelimit.Options.Observe.
func prometheusLimits(registry prometheus.Registerer) func(context.Context, ratelimit.Event) {
	decisions := promauto.With(registry).NewCounterVec(
		prometheus.CounterOpts{Name: "ratelimit_decisions_total"}, []string{"limiter", "allowed", "source"})
	return func(_ context.Context, e ratelimit.Event) {
		source := e.Result.Source.String()
		if e.Result.Source == 0 {
			source = "error" // the caller received an error, not a decision
		}
		decisions.WithLabelValues(e.Name, strconv.FormatBool(e.Result.Allowed), source).Inc()
	}
}

// prometheusSessions returns a value for session.Options.Observer.
func prometheusSessions(registry prometheus.Registerer) session.Observer {
	events := promauto.With(registry).NewCounterVec(prometheus.CounterOpts{Name: "session_events_total"}, []string{"event"})
	return session.ObserverFunc(func(_ context.Context, e session.Event) {
		events.WithLabelValues(e.Kind.String()).Inc() // not the user, which would create too many time series
	})
}
