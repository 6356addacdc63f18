// Command soak runs all four packages in several processes on a redis-server of its own. Meanwhile
// it kills, pauses, disconnects and fails over servers and processes. It checks all promises of the
// packages and prints the violations. If there are any, the exit code is 1.
//
//	go run ./internal/test/soak -for 10m
//
// It starts itself again as its workers. They report to the oracle in the first process, which
// knows the correct state without Redis.
//
// All failovers are graceful (FAILOVER), so they lose nothing.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9/logging"
)

// config is what a run can be told.
type config struct {
	length  time.Duration
	workers int
	batch   bool   // the workers use redispatterns.Batch
	plant   string // kinds of violations that the workers commit, to test that they are found
}

func main() {
	logging.Disable() // go-redis logs each failed dial
	if spec := os.Getenv(workerEnv); spec != "" {
		os.Exit(work(spec))
	}
	var c config
	flag.DurationVar(&c.length, "for", time.Minute, "how long the load and the faults last")
	flag.IntVar(&c.workers, "workers", 3, "how many processes")
	flag.BoolVar(&c.batch, "batch", false, "the workers use redispatterns.Batch")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r := newReport()
	if err := run(ctx, c, r); err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(2)
	}
	r.print(os.Stdout)
	if len(r.violations) > 0 {
		os.Exit(1)
	}
}

// run injects faults for c.length, or until ctx ends. Then it stops the workers and checks what is
// left.
func run(ctx context.Context, c config, r *report) error {
	if c.workers < 1 || c.workers > maxWorkers {
		return fmt.Errorf("-workers must be from 1 to %d", maxWorkers)
	}
	o := newOracle(r)
	addr, stopOracle, err := o.serve()
	if err != nil {
		return err
	}
	defer stopOracle()
	servers, err := startServers()
	if err != nil {
		return err
	}
	defer servers.stop()
	f, err := startFleet(c, o, addr, servers)
	if err != nil {
		return err
	}
	defer f.kill()

	load, end := context.WithTimeout(ctx, c.length)
	defer end()
	chaos(load, f, servers, r)
	r.length = time.Since(r.began)

	f.finish()
	o.final(servers.client())
	return nil
}
