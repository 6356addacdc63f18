package metrics

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/session"
)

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
