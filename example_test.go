package redispatterns_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

// A client that is built by hand needs the settings that Connect applies.
func ExampleClient() {
	rdb := redis.NewClient(&redis.Options{
		Addr:                  "redis.example.com:6379",
		Username:              "app",
		Password:              os.Getenv("REDIS_PASSWORD"),
		TLSConfig:             &tls.Config{}, // set RootCAs for a private CA
		ContextTimeoutEnabled: true,
		DialerRetries:         1,
		PipelinePoolSize:      -1,
		ConnMaxIdleTime:       30 * time.Second,
		ConnMaxLifetime:       45 * time.Second,
		ConnMaxLifetimeJitter: 10 * time.Second,
	})
	defer rdb.Close()
	var _ redispatterns.Client = rdb
}

// serve runs a server until ctx is done. Then it waits until requests and workers have finished and
// released their locks.
func serve(ctx context.Context, server *http.Server, workers *sync.WaitGroup, locks *lock.Locker) error {
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	err := server.Shutdown(grace)
	workers.Wait()
	return errors.Join(err, locks.Close())
}

// A service that shuts down when ctx is done.
func Example_shutdown() {
	rdb, stop := startRedis()
	defer stop()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	workers.Go(func() {
		err := lock.Do(ctx, locks.Mutex("worker").Lock, func(ctx context.Context, _ *lock.Lease) error {
			cancel()
			<-ctx.Done() // the end of its work
			return nil
		})
		fmt.Println("worker:", err)
	})
	fmt.Println("server:", serve(ctx, &http.Server{Addr: "localhost:0"}, &workers, locks))
	// Output:
	// worker: <nil>
	// server: <nil>
}
