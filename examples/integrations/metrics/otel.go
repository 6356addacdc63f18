package metrics

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// otelLimits returns a function for ratelimit.Options.Observe.
func otelLimits(meter metric.Meter) (func(context.Context, ratelimit.Event), error) {
	decisions, err := meter.Int64Counter("ratelimit.decisions")
	if err != nil {
		return nil, err
	}
	failures, err := meter.Int64Counter("ratelimit.failures")
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, e ratelimit.Event) {
		limiter := attribute.String("limiter", e.Name) // not the key, which would create too many time series
		if e.Err != nil && !errors.Is(e.Err, context.Canceled) {
			outage := errors.Is(e.Err, ratelimit.ErrUnavailable) || errors.Is(e.Err, ratelimit.ErrNoReply)
			failures.Add(ctx, 1, metric.WithAttributes(limiter, attribute.Bool("outage", outage)))
		}
		if e.Result.Source != 0 { // otherwise the caller got an error instead of a decision
			decisions.Add(ctx, 1, metric.WithAttributes(limiter,
				attribute.Bool("allowed", e.Result.Allowed), attribute.String("source", e.Result.Source.String())))
		}
	}, nil
}

// otelLocks returns a function for lock.Options.Observe.
func otelLocks(meter metric.Meter) (func(context.Context, lock.Event), error) {
	events, err := meter.Int64Counter("lock.events")
	if err != nil {
		return nil, err
	}
	waited, err := meter.Float64Histogram("lock.wait", metric.WithUnit("s"))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, e lock.Event) {
		events.Add(ctx, 1, metric.WithAttributes(attribute.String("event", e.Kind.String())))
		if e.Kind == lock.Acquired {
			waited.Record(ctx, e.Waited.Seconds())
		}
	}, nil
}

// otelSessions returns a value for session.Options.Observer.
func otelSessions(meter metric.Meter) (session.Observer, error) {
	events, err := meter.Int64Counter("session.events")
	if err != nil {
		return nil, err
	}
	return session.ObserverFunc(func(ctx context.Context, e session.Event) {
		events.Add(ctx, 1, metric.WithAttributes(attribute.String("event", e.Kind.String())))
	}), nil
}
