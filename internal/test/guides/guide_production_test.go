package guides_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestConnectAndCheck(t *testing.T) {
	t.Setenv("REDIS_URL", redistest.Mini(t).Mini.Addr())
	ctx := t.Context()
	rdb, err := redispatterns.Connect(ctx, os.Getenv("REDIS_URL"))
	if err != nil {
		log.Fatal(err) // names the cause and the cure, never the password
	}
	defer rdb.Close()

	findings, err := redispatterns.Check(ctx, rdb)
	if err != nil {
		log.Print(err)
	}
	for _, finding := range findings {
		fmt.Printf("%s\n  fix: %s\n", finding.Problem, finding.Fix)
	}

	require.NoError(t, err)
	require.Len(t, findings, 3, "miniredis hides its settings")
}

func TestBatch(t *testing.T) {
	t.Setenv("REDIS_URL", redistest.Mini(t).Mini.Addr())
	ctx := t.Context()
	rdb, err := redispatterns.Connect(ctx, os.Getenv("REDIS_URL"))
	if err != nil {
		log.Fatal(err)
	}
	if err := redispatterns.Batch(rdb); err != nil {
		log.Fatal(err)
	}
	defer rdb.Close()
	require.NoError(t, rdb.Ping(ctx).Err())
}

// The client of the guide sends nothing. Its settings are compared with those of Connect.
func TestHandBuiltClientHasTheSettingsOfConnect(t *testing.T) {
	rdb := redis.NewClient(&redis.Options{
		Addr:                  "redis.example.com:6379",
		Username:              "app",
		Password:              os.Getenv("REDIS_PASSWORD"),
		TLSConfig:             &tls.Config{}, // set RootCAs for a private CA
		ContextTimeoutEnabled: true,
		DialerRetries:         1,
		PipelinePoolSize:      -1,
		ConnMaxIdleTime:       30 * time.Second,
	})
	defer rdb.Close()

	connected := redistest.Must[redis.UniversalClient](t)(redispatterns.Connect(t.Context(), redistest.Mini(t).Mini.Addr()))
	defer connected.Close()
	settings := func(o *redis.Options) []any {
		return []any{o.ContextTimeoutEnabled, o.DialerRetries, o.PipelinePoolSize, o.ConnMaxIdleTime, o.ConnMaxLifetime}
	}
	require.Equal(t, settings(connected.(*redis.Client).Options()), settings(rdb.Options()))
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

// The signal comes while a request and a worker each hold a lock.
func TestShutDownFinishesWorkAndReleasesLocks(t *testing.T) {
	s := redistest.Mini(t)
	locks := redistest.Must[*lock.Locker](t)(lock.New(s.Client(t), nil))
	ctx, signal := context.WithCancel(t.Context())
	defer signal()
	var holding, workers sync.WaitGroup
	holding.Add(2)
	work := func(context.Context, *lock.Lease) error {
		holding.Done()
		<-ctx.Done()
		return nil
	}
	workers.Go(func() { assert.NoError(t, lock.Do(ctx, locks.Mutex("worker").Lock, work)) })

	listening, served := make(chan net.Addr, 1), make(chan error, 1)
	server := &http.Server{
		Addr:        "127.0.0.1:0",
		BaseContext: func(l net.Listener) context.Context { listening <- l.Addr(); return context.Background() },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, lock.Do(r.Context(), locks.Mutex("request").Lock, work))
		}),
	}
	go func() { served <- serve(ctx, server, &workers, locks) }()
	go func() { holding.Wait(); signal() }()

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response := redistest.Must[*http.Response](t)(client.Get("http://" + (<-listening).String()))
	defer response.Body.Close()
	require.Equal(t, "<nil>", string(redistest.Must[[]byte](t)(io.ReadAll(response.Body))))
	require.NoError(t, <-served)
	require.False(t, s.Mini.Exists("lock:worker"))
	require.False(t, s.Mini.Exists("lock:request"))
}
