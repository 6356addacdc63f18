// Nightly writes a report at 03:00, once, however many replicas run. If the replica that does it
// crashes, another one takes over. After a failure, also of Redis, each tries again every minute. It
// needs a Redis on localhost.
package main

import (
	"context"
	"log"
	"log/slog"
	"os/signal"
	"syscall"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	rdb, err := redispatterns.Connect(ctx, "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	reports := locks.Once("report", 48*time.Hour)
	runNightly(ctx, reports, writeReport)
}

func runNightly(ctx context.Context, reports *lock.Once, write func(context.Context) error) {
	for {
		now := time.Now()
		next := time.Date(now.Year(), now.Month(), now.Day(), 3, 0, 0, 0, time.Local)
		if !next.After(now) {
			next = next.AddDate(0, 0, 1)
		}
		if !sleep(ctx, time.Until(next)) {
			return
		}
		for time.Since(next) < 20*time.Hour { // and then the next report has priority
			called, err := reports.Do(ctx, next.Format(time.DateOnly), write)
			if err == nil {
				slog.InfoContext(ctx, "the report is written", "by this replica", called)
				break
			}
			slog.ErrorContext(ctx, "report", "err", err)
			if !sleep(ctx, time.Minute) {
				return
			}
		}
	}
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// writeReport must stop when ctx is done, because another replica may then take over.
func writeReport(ctx context.Context) error {
	slog.InfoContext(ctx, "writing the report")
	return ctx.Err()
}
