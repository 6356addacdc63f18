// Command peerbench compares this library with other Go libraries for Redis and with plain
// go-redis. It starts a redis-server, or uses an existing one.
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
	"runtime/pprof"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
	_ "github.com/redispatterns/redispatterns/internal/test/peerbench/contenders"
)

func main() {
	logging.Disable()
	if bench.IsWaiter() {
		waiter()
		return
	}
	// SIGPIPE is included, so that `peerbench | head` removes its keys.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "peerbench:", err)
		os.Exit(1)
	}
}

// waiter runs a process that waits for a lock.
func waiter() {
	if err := bench.Wait(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// short has the values that -short gives to other flags.
var short = map[string]string{
	"time": "2s", "handoff": "250ms", "keys": "1000",
}

func run(ctx context.Context, args []string, out, progress io.Writer) error {
	flags := flag.NewFlagSet("peerbench", flag.ContinueOnError)
	flags.SetOutput(progress)
	var (
		which   = flags.String("run", "all", "scenarios: lock, ratelimit, session, ranking, http or all, comma-separated")
		isShort = flags.Bool("short", false, "a run of under three minutes: fewer rounds, one table less")
		addr    = flags.String("addr", "", "measure this server, host:port or redis://user:password@host:port/db; its database must be empty, and is emptied")
		ops     = flags.Int("n", 100, "operations per contender and round, at least 30 for each of several goroutines")
		workers = flags.String("c", "1,64", "goroutines; a comma-separated list gives a table each")
		rounds  = flags.Int("rounds", 200, "most interleaved rounds of a table (lock/handoff: at most 5, they are long)")
		handoff = flags.Duration("handoff", 600*time.Millisecond, "length of a lock/handoff round of one contender")
		keys    = flags.Int("keys", 10_000, "clients in the ratelimit tables; one table has ten times as many")
		boards  = flags.String("boards", "100000", "ranking board sizes")
		length  = flags.Duration("time", 9*time.Second, "time after which a table of up to ten contenders begins no further round; 0 for no limit")
		table   = flags.String("table", "", "run only the tables whose title contains this")
		profile = flags.String("cpuprofile", "", "write a CPU profile to this file")
		only    = flags.String("only", "", "run only the contenders whose name contains this (references always run)")
		procs   = flags.Bool("processes", true, "lock/handoff also with a process for each waiter")
		chart   = flags.String("chart", "", "draw the most important ratios into this SVG file")
		quiet   = flags.Bool("q", false, "no progress on standard error")
	)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *isShort {
		given := map[string]bool{}
		flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
		for name, value := range short {
			if !given[name] {
				if err := flags.Set(name, value); err != nil {
					return err
				}
			}
		}
	}
	levels, err := ints(*workers)
	if err != nil {
		return fmt.Errorf("-c: %w", err)
	}
	sizes, err := ints(*boards)
	if err != nil {
		return fmt.Errorf("-boards: %w", err)
	}
	if min(*ops, *rounds, *keys) < 1 || *handoff <= 0 {
		return errors.New("-n, -rounds, -keys and -handoff must be positive")
	}

	server, stop, err := open(*addr)
	if err != nil {
		return err
	}
	// The contenders do not observe ctx, so an interrupt cleans up and ends the process.
	defer context.AfterFunc(ctx, func() {
		stop()
		os.Exit(130)
	})()
	defer stop()

	control, err := bench.Dial(server)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := control.Calibrate(); err != nil {
		return err
	}
	version, err := control.Version()
	if err != nil {
		return err
	}
	where := "on loopback TCP"
	if *addr != "" {
		where = "at " + server.Addr
	}
	fmt.Fprintf(out, "peerbench %s: %s, go-redis %s, %s %s, %d CPUs (%s), %s\n", strings.Join(args, " "), runtime.Version(),
		redis.Version(), version, where, runtime.NumCPU(), processor(), time.Now().UTC().Format("2006-01-02 15:04 UTC"))
	if *profile != "" {
		file, err := os.Create(*profile)
		if err != nil {
			return fmt.Errorf("-cpuprofile: %w", err)
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return fmt.Errorf("-cpuprofile: %w", err)
		}
		defer pprof.StopCPUProfile()
	}
	began := time.Now()
	r := &bench.Run{
		Options: bench.Options{
			Ops: *ops, Workers: levels, Rounds: *rounds, Handoff: *handoff, Processes: *procs, Keys: *keys,
			Boards: sizes, Time: *length, Table: *table, Only: *only, Short: *isShort,
			Progress: func(format string, args ...any) {
				if !*quiet {
					fmt.Fprintf(progress, "%6.1fs  "+format+"\n", append([]any{time.Since(began).Seconds()}, args...)...)
				}
			},
		},
		Server: server, Control: control, Out: &bench.Report{W: out},
	}
	if err := r.Do(strings.Split(*which, ",")...); err != nil {
		return err
	}
	if *chart != "" {
		if err := os.WriteFile(*chart, r.Out.Chart(), 0o644); err != nil {
			return err
		}
	}
	r.Progress("done")
	return nil
}

// processor returns the model of the CPU where Linux tells it, and otherwise the architecture.
func processor() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(info)) {
		if name, model, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(model)
		}
	}
	return runtime.GOARCH
}

// open starts a server or connects to the one at addr. stop removes everything.
func open(addr string) (conn bench.Conn, stop func(), err error) {
	if addr == "" {
		p, err := redistest.StartRedis()
		if err != nil {
			return conn, nil, fmt.Errorf("start redis-server (or give -addr): %w", err)
		}
		return bench.Conn{Addr: p.Addr}, p.Stop, nil
	}
	if conn, err = bench.ParseAddr(addr); err != nil {
		return conn, nil, fmt.Errorf("-addr: %w", err)
	}
	c, err := bench.Dial(conn)
	if err != nil {
		return conn, nil, fmt.Errorf("-addr: %w", err)
	}
	defer c.Close()
	switch n, err := c.Keys(); {
	case err != nil:
		return conn, nil, fmt.Errorf("-addr: %w", err)
	case n > 0: // the run empties it
		return conn, nil, fmt.Errorf("-addr: database %d of %s holds %d keys; give an empty one, as in redis://%s/15", conn.DB, conn.Addr, n, conn.Addr)
	}
	return conn, func() {
		if c, err := bench.Dial(conn); err == nil {
			_ = c.Flush()
			_ = c.Close()
		}
	}, nil
}

func ints(list string) ([]int, error) {
	var out []int
	for s := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(s))
		if err != nil {
			return nil, err
		}
		if n < 1 {
			return nil, fmt.Errorf("%d is not positive", n)
		}
		out = append(out, n)
	}
	return out, nil
}
