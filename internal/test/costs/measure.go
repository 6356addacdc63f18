package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// warmUp calls precede the measured ones. They load the scripts, and call each user twice.
	warmUp = 2 * users

	// maxCalls keeps each user below the limits of the rows that expect to be allowed.
	maxCalls = 5000

	// patience replaces the library's timeouts, because Redis is slow under valgrind.
	patience = time.Minute
)

var ctx = context.Background()

// A cost is what one call of a row costs, on average.
type cost struct {
	Name                                   string
	Trips, Commands, Instructions, In, Out float64
	Stored                                 int64
}

// measure runs a row on the server of admin, which it empties first. The function instructions returns
// the count since its last call.
func measure(admin *redis.Client, instructions func() (float64, error), r row, calls int) (c cost, err error) {
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("%s: %v", r.name, failure)
		}
	}()
	check(admin.FlushAll(ctx).Err())
	check(admin.ScriptFlush(ctx).Err()) // Otherwise Lua's garbage collector walks the scripts of earlier rows.

	var writes atomic.Int64
	db := redis.NewClient(&redis.Options{
		Network: admin.Options().Network, Addr: admin.Options().Addr, ContextTimeoutEnabled: true, ReadTimeout: patience,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return countingConn{conn, &writes}, nil
		},
	})
	defer func() {
		for _, closer := range append(closers, db) {
			_ = closer.Close()
		}
		closers = nil
	}()
	call, subjects := r.prepare(db, warmUp+calls)
	for i := range warmUp {
		call(i)
	}

	// A cycle of Lua's garbage collector costs as much as several calls, so each row begins just after one.
	check(admin.Eval(ctx, "return collectgarbage()", nil).Err())
	check(admin.ConfigResetStat(ctx).Err())
	must(instructions())
	writes.Store(0)
	for i := range calls {
		call(warmUp + i)
	}
	n := float64(calls)
	c = cost{Name: r.name, Trips: float64(writes.Load()) / n, Instructions: must(instructions()) / n}

	stats := must(admin.InfoMap(ctx, "stats").Result())["Stats"]
	perCall := func(name string) float64 { return must(strconv.ParseFloat(stats[name], 64)) / n }
	c.Commands, c.In, c.Out = perCall("total_commands_processed"), perCall("total_net_input_bytes"), perCall("total_net_output_bytes")
	for _, key := range must(admin.Keys(ctx, "*").Result()) {
		c.Stored += admin.MemoryUsage(ctx, key, 0).Val()
	}
	c.Stored /= int64(subjects)
	return c, nil
}

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// must and check keep the rows short. Their panic becomes the error of measure.
func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
