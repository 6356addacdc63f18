// Command hotkeys measures ratelimit.Options.Prefetch on a redis-server of its own, and prints a
// Markdown table. It takes about three minutes.
//
// Each figure compares limiters that ran in turns, or that got the same calls at the same time. So it
// depends little on the machine, but it needs a quiet one.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

const prefetch = 100 * time.Millisecond

func main() {
	logging.Disable()
	var b benchmark
	flag.IntVar(&b.rounds, "rounds", 31, "interleaved rounds of the rows on throughput")
	flag.DurationVar(&b.turn, "turn", 200*time.Millisecond, "time of one contender in a round")
	flag.IntVar(&b.rate, "rate", 10_000, "calls a second of all processes together, in the other rows")
	flag.IntVar(&b.seconds, "seconds", 3, "how long these calls arrive, for each algorithm, load and number of processes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := b.run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "hotkeys:", err)
		os.Exit(1)
	}
}

type benchmark struct {
	rounds, rate, seconds int
	turn                  time.Duration

	addr string
}

func (b *benchmark) run(ctx context.Context, out io.Writer) error {
	if min(b.rounds, b.seconds) < 1 || b.rate < 2 || b.turn <= 0 {
		return errors.New("-rounds, -turn and -seconds must be positive, and -rate at least 2")
	}
	server, err := redistest.StartRedis()
	if err != nil {
		return fmt.Errorf("start redis-server: %w", err)
	}
	defer server.Stop()
	b.addr = server.Addr

	var batched, prefetched, commands, allowed, cold, coldGain []string
	speeds, err := b.throughput(ctx)
	if err != nil {
		return err
	}
	for i, a := range algorithms {
		under, over, err := b.accuracy(ctx, a)
		if err != nil {
			return err
		}
		batched, prefetched = append(batched, speeds.hot[i].without.rate()), append(prefetched, speeds.hot[i].with.rate())
		cold, coldGain = append(cold, speeds.cold[i].with.rate()), append(coldGain, speeds.cold[i].gain())
		commands, allowed = append(commands, span(under)), append(allowed, span(over))
	}

	fmt.Fprintf(out, "hotkeys: %s, %d CPUs, Redis on loopback TCP\n\n", runtime.Version(), runtime.NumCPU())
	row := func(title string, cells []string) {
		fmt.Fprintf(out, "| %s | %s |\n", title, strings.Join(cells, " | "))
	}
	var names []string
	for _, a := range algorithms {
		names = append(names, a.name)
	}
	row(fmt.Sprint("Prefetch ", prefetch), names)
	fmt.Fprintln(out, "|---|"+strings.Repeat("---:|", len(names)))
	row("one hot key, calls/s with `Batch` alone", batched)
	row("one hot key, calls/s with `Prefetch` too", prefetched)
	row("cold keys, calls/s with both", cold)
	row("cold keys, relative to `Batch` alone (quartiles)", coldGain)
	row("Redis commands per call under the limit, 1 to 50 processes", commands)
	row("events allowed relative to the exact limiter, at twice the limit", allowed)
	fmt.Fprintf(out, "\nOn the hot key, redis_rate makes %s calls/s and ulule/limiter %s.\n", speeds.redisRate.rate(), speeds.ulule.rate())
	return nil
}

func span(values []float64) string {
	return fmt.Sprintf("%.2f to %.2f", slices.Min(values), slices.Max(values))
}
