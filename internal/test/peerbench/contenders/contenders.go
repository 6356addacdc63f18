// Package contenders adapts other libraries, this library and code by hand to package bench. Each
// has a file.
package contenders

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
)

// client returns the go-redis client of a contender. It has the settings of redispatterns.Connect, and
// a connection for each goroutine.
func client(c bench.Conn) (*redis.Client, error) {
	db, err := redispatterns.Connect(context.Background(), c.URL())
	if err != nil {
		return nil, err
	}
	single, ok := db.(*redis.Client)
	if !ok {
		return nil, errors.Join(errors.New("a Cluster is not measured, only a single server is"), db.Close())
	}
	return single, nil
}

// connect opens a client. close closes it.
type connect func(bench.Conn) (db redis.UniversalClient, close func() error, err error)

var (
	// plain sends each command or pipeline in a round trip.
	plain = opening(func(db *redis.Client) (redis.UniversalClient, error) { return db, nil })

	// batching lets concurrent calls of this library share round trips.
	batching = opening(func(db *redis.Client) (redis.UniversalClient, error) { return db, redispatterns.Batch(db) })

	// merging sends the commands of several goroutines in one round trip.
	merging = opening(func(db *redis.Client) (redis.UniversalClient, error) { return db.AutoPipeline() })

	// deferring is merging for callers that send several commands before they wait.
	deferring = opening(func(db *redis.Client) (redis.UniversalClient, error) { return db.AsyncAutoPipeline() })
)

// newClient opens the client that an existing program is likely to have: go-redis's defaults, except for
// the size of the pool and what configure sets.
func newClient(configure ...func(*redis.Options)) connect {
	return func(c bench.Conn) (redis.UniversalClient, func() error, error) {
		opts := &redis.Options{Addr: c.Addr, Username: c.Username, Password: c.Password, DB: c.DB, PoolSize: c.Size}
		for _, set := range configure {
			set(opts)
		}
		db := redis.NewClient(opts)
		return db, db.Close, nil
	}
}

func opening(adapt func(*redis.Client) (redis.UniversalClient, error)) connect {
	return func(c bench.Conn) (redis.UniversalClient, func() error, error) {
		db, err := client(c)
		if err != nil {
			return nil, nil, err
		}
		adapted, err := adapt(db)
		return adapted, db.Close, err
	}
}

// A batch collects commands for one round trip. It is a pipeline, or a client that merges.
func batch(db redis.UniversalClient) redis.Cmdable {
	if ap, ok := db.(*redis.AutoPipeliner); ok {
		return ap
	}
	return db.Pipeline()
}

// send sends a batch. Each command has its own error.
func send(ctx context.Context, b redis.Cmdable) {
	if p, ok := b.(redis.Pipeliner); ok {
		_, _ = p.Exec(ctx)
	}
}

// token returns 128 random bits as text.
func token() string {
	var b [16]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
