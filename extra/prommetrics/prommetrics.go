// Package prommetrics exports the events of sessions, rate limits and locks as Prometheus metrics.
//
// Create one [Metrics] for the process, and pass it to the options of each Store, Limiter and Locker.
// No label holds a key, a user or the name of a lock, so the number of time series does not depend on
// the traffic. The file alerts.yml beside this package has alerting rules.
//
//	redispatterns_ratelimit_decisions_total{limiter, result, source}
//	redispatterns_ratelimit_errors_total{limiter, cause}
//	redispatterns_ratelimit_duration_seconds{limiter}
//	redispatterns_session_events_total{event}
//	redispatterns_lock_events_total{event}
//	redispatterns_lock_wait_seconds
//	redispatterns_lock_held_seconds
//
// It is a module of its own, so that programs without Prometheus do not depend on its client.
package prommetrics

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// Metrics counts events. It is a session.Observer, and is safe for concurrent use.
type Metrics struct {
	decisions, limitErrors *prometheus.CounterVec
	limitDuration          *prometheus.HistogramVec
	limiters               sync.Map // the names whose error counters exist

	sessionEvents, lockEvents *prometheus.CounterVec
	lockWait, lockHeld        prometheus.Histogram
}

// The buckets reach from one round trip to a long wait or job, in seconds.
var buckets = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10, 30, 60, 300, 1800}

// New registers the metrics with r, which is usually prometheus.DefaultRegisterer. It fails if r
// has them already, and then registers none.
func New(r prometheus.Registerer) (*Metrics, error) {
	if r == nil {
		return nil, errors.New("prommetrics: the Registerer is nil, must be a registry such as prometheus.DefaultRegisterer")
	}
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "redispatterns_" + name, Help: help}, labels)
	}
	histogram := func(name, help string) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Name: "redispatterns_" + name, Help: help, Buckets: buckets}
	}
	m := &Metrics{
		decisions:   counter("ratelimit_decisions_total", "Decisions of rate limiters.", "limiter", "result", "source"),
		limitErrors: counter("ratelimit_errors_total", "Calls that Redis did not decide, even if the failure policy did.", "limiter", "cause"),
		limitDuration: prometheus.NewHistogramVec(
			histogram("ratelimit_duration_seconds", "Duration of a rate limiter's decision."), []string{"limiter"}),
		sessionEvents: counter("session_events_total", "Events of sessions.", "event"),
		lockEvents:    counter("lock_events_total", "Events of locks.", "event"),
		lockWait:      prometheus.NewHistogram(histogram("lock_wait_seconds", "Time until a lock was acquired, or the attempt ended without it.")),
		lockHeld:      prometheus.NewHistogram(histogram("lock_held_seconds", "Time until a held lock was released or lost.")),
	}

	// PromQL sees no increase in a series that begins at 1, so an alert would miss the first failure.
	for kind := session.Started; kind <= session.Unavailable; kind++ {
		m.sessionEvents.WithLabelValues(label(kind))
	}
	for kind := lock.Acquired; kind <= lock.Failed; kind++ {
		m.lockEvents.WithLabelValues(label(kind))
	}

	err := r.Register(collectors{m.decisions, m.limitErrors, m.limitDuration, m.sessionEvents, m.lockEvents, m.lockWait, m.lockHeld})
	if err != nil {
		return nil, fmt.Errorf("prommetrics: %w", err)
	}
	return m, nil
}

// The values of the label "cause".
const (
	causeRedis = "redis"
	causeOther = "other"
)

// ObserveLimit is the value for ratelimit.Options.Observe.
func (m *Metrics) ObserveLimit(_ context.Context, e ratelimit.Event) {
	limiter := strings.ToValidUTF8(e.Name, "\uFFFD") // the client panics on any other label
	if _, known := m.limiters.Load(limiter); !known {
		m.limitErrors.WithLabelValues(limiter, causeRedis)
		m.limiters.Store(limiter, nil)
	}
	if e.Err != nil && !errors.Is(e.Err, context.Canceled) {
		m.limitErrors.WithLabelValues(limiter, causeOf(e.Err)).Inc()
	}
	if e.Result.Source == 0 { // the caller got an error instead of a decision
		return
	}
	result := "denied"
	if e.Result.Allowed {
		result = "allowed"
	}
	m.decisions.WithLabelValues(limiter, result, label(e.Result.Source)).Inc()
	m.limitDuration.WithLabelValues(limiter).Observe(e.Took.Seconds())
}

// causeOf tells an outage from a failed KeyFunc or LimitFor, which must not page anybody about Redis.
func causeOf(err error) string {
	if errors.Is(err, ratelimit.ErrUnavailable) || errors.Is(err, ratelimit.ErrNoReply) {
		return causeRedis
	}
	return causeOther
}

// ObserveLock is the value for lock.Options.Observe.
func (m *Metrics) ObserveLock(_ context.Context, e lock.Event) {
	if e.Kind == lock.Failed && (errors.Is(e.Err, context.Canceled) || errors.Is(e.Err, lock.ErrClosed)) {
		return // the caller hung up or the process is shutting down, which is no outage
	}
	m.lockEvents.WithLabelValues(label(e.Kind)).Inc()
	switch e.Kind {
	case lock.Acquired, lock.NotAcquired:
		m.lockWait.Observe(e.Waited.Seconds())
	case lock.Released, lock.Lost:
		m.lockHeld.Observe(e.Held.Seconds())
	}
}

// Observe makes m the value for session.Options.Observer.
func (m *Metrics) Observe(_ context.Context, e session.Event) {
	m.sessionEvents.WithLabelValues(label(e.Kind)).Inc()
}

// label turns words such as "not acquired" into the usual form of a label's value.
func label(words fmt.Stringer) string { return strings.ReplaceAll(words.String(), " ", "_") }

// collectors are registered as one, so that a conflict leaves none of them behind.
type collectors []prometheus.Collector

func (all collectors) Describe(out chan<- *prometheus.Desc) {
	for _, c := range all {
		c.Describe(out)
	}
}

func (all collectors) Collect(out chan<- prometheus.Metric) {
	for _, c := range all {
		c.Collect(out)
	}
}
