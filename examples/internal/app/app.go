// Package app has the code that the examples share: a Redis, a server that stops cleanly, and JSON.
package app

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
)

// Main runs an example until it returns, or until SIGINT or SIGTERM. The flag -health checks a
// running server, for containers without a shell.
func Main(run func(ctx context.Context, out io.Writer) error) {
	health := flag.Bool("health", false, "exit with 0 if the server on ADDR responds, else with 1")
	flag.Parse()
	if *health {
		run = healthy
	}
	if err := untilSignal(run); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func untilSignal(run func(ctx context.Context, out io.Writer) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return run(ctx, os.Stdout)
}

// Redis connects to the single server at REDIS_ADDR, or starts a miniredis if that is empty. stop
// closes both.
func Redis(ctx context.Context) (client *redis.Client, stop func(), err error) {
	addr, stopServer := os.Getenv("REDIS_ADDR"), func() {}
	switch {
	case addr == "":
		embedded := miniredis.NewMiniRedis()
		embedded.ClockTTL(true) // keys expire
		if err := embedded.Start(); err != nil {
			return nil, nil, fmt.Errorf("start the embedded Redis: %w", err)
		}
		addr, stopServer = embedded.Addr(), embedded.Close
	case strings.HasPrefix(addr, "/"):
		addr = "unix://" + addr
	}
	if !strings.Contains(addr, "?") {
		addr += "?read_timeout=30s" // these programs also run on busy machines
	}
	connected, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		stopServer()
		return nil, nil, err
	}
	stop = func() {
		_ = connected.Close()
		stopServer()
	}
	client, ok := connected.(*redis.Client)
	if !ok { // some examples list keys, so they use the node itself
		o := connected.(*redis.ClusterClient).Options()
		_ = connected.Close()
		client = Another(&redis.Options{Addr: o.Addrs[0], Username: o.Username, Password: o.Password, TLSConfig: o.TLSConfig})
		connected = client
	}
	return client, stop, nil
}

// Another returns a client with connections of its own to the server of o, as another process would
// have. Unlike Connect, it does not need the server to be up.
func Another(o *redis.Options) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: o.Addr, Dialer: o.Dialer, TLSConfig: o.TLSConfig, Username: o.Username, Password: o.Password, DB: o.DB,
		ContextTimeoutEnabled: true, DialerRetries: 1, ReadTimeout: o.ReadTimeout,
	})
}

// Getenv returns an environment variable, or the default if it is empty.
func Getenv(name, otherwise string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return otherwise
}

// Serve serves HTTP on addr until ctx ends. Then it waits up to five seconds for open requests, and
// closes all connections. It writes "<name> listens on http://…" to out, and adds GET /health.
func Serve(ctx context.Context, out io.Writer, name, addr string, handler http.Handler) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	server := &http.Server{Handler: withHealth(handler), ReadHeaderTimeout: 5 * time.Second}
	stopped := make(chan error, 1)
	stopping := context.AfterFunc(ctx, func() {
		bound, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		err := server.Shutdown(bound)
		if errors.Is(err, context.DeadlineExceeded) {
			err = server.Close()
		}
		stopped <- err
	})
	fmt.Fprintf(out, "%s listens on http://%s\n", name, listener.Addr())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		stopping()
		return fmt.Errorf("%s: %w", name, err)
	}
	return <-stopped
}
