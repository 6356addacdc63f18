// Package tracing records an OpenTelemetry span for each call to Redis.
package tracing

import (
	"context"
	"errors"

	"github.com/redis/go-redis/extra/redisotel/v9"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
)

// connectTraced returns a client that reports to the global TracerProvider.
func connectTraced(ctx context.Context, url string) (redis.UniversalClient, error) {
	rdb, err := redispatterns.Connect(ctx, url)
	if err != nil {
		return nil, err
	}
	if err := redisotel.InstrumentTracing(rdb); err != nil {
		return nil, errors.Join(err, rdb.Close())
	}
	return rdb, nil
}
