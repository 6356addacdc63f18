package ratelimit_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// This is the example in the comment at the top of wait.go.
func TestTwoProcessesAndThreeWaiters(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		process := func() *ratelimit.Limiter {
			return must(t)(algorithms["token bucket"](client(t, s), "x", ratelimit.Limit{Events: 1, Per: 10 * time.Second}, nil))
		}
		p, q, began := process(), process(), time.Now()
		nextFreeSlot := func() time.Duration { return time.Since(began) + peek(t, q, "u").RetryAfter }
		take(t, p, "u", 1)
		a := startWait(p, "u", 1)
		redistest.Sleep(time.Second)
		b := startWait(p, "u", 1)
		redistest.Sleep(time.Second)
		c := startWait(q, "u", 1)
		redistest.Sleep(7*time.Second - time.Millisecond)
		require.Equal(t, 30*time.Second, nextFreeSlot())
		redistest.Sleep(time.Millisecond)
		require.Equal(t, 40*time.Second, nextFreeSlot(), "B reserves at 9s")
		for i, w := range []*waitCall{a, c, b} {
			require.Equal(t, time.Duration(i+1)*10*time.Second, w.served(t).Sub(began))
		}
	})
}

// A busyProcess has a network of its own, and workers that call Wait in a loop.
type busyProcess struct {
	network *redistest.Network
	served  atomic.Int64
}

func startBusyProcess(t *testing.T, s *redistest.Server, build constructor, limit ratelimit.Limit, workers int) *busyProcess {
	p := &busyProcess{network: s.Network(t)}
	l := must(t)(build(p.network.Client(t, obeys, neverFull), "x", limit, &ratelimit.Options{Timeout: 500 * time.Millisecond}))
	working, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for working.Err() == nil {
				if _, err := l.Wait(working, "u"); err != nil {
					time.Sleep(100 * time.Millisecond)
					continue
				}
				p.served.Add(1)
			}
		})
		redistest.Sleep(time.Millisecond)
	}
	t.Cleanup(func() {
		stop()
		wg.Wait()
	})
	return p
}

// requireProgressAfterAnOutage lets three processes share 3 events a second, and cuts one off for two
// seconds. Soon afterwards, it must get at least half of its fair share again.
func requireProgressAfterAnOutage(t *testing.T, s *redistest.Server, build constructor, outage redistest.Outage) {
	// A fixed window has given the next ten windows to the other processes by then.
	workers, settling := 10, 3*time.Second
	if strings.Contains(t.Name(), "fixed") {
		workers, settling = 20, 13*time.Second
	}
	var processes [3]*busyProcess
	for i := range processes {
		processes[i] = startBusyProcess(t, s, build, ratelimit.PerSecond(3), workers)
		if i > 0 && strings.Contains(t.Name(), "anchored") { // Without reservations, the closest process wins.
			processes[i].network.SetLatency(100 * time.Millisecond)
		}
	}
	redistest.Sleep(5070 * time.Millisecond)
	victim := processes[0]
	<-victim.network.Interrupt(outage, 2*time.Second)
	redistest.Sleep(settling)
	for _, p := range processes {
		p.served.Store(0)
	}
	redistest.Sleep(10 * time.Second)
	served := []int64{victim.served.Load(), processes[1].served.Load(), processes[2].served.Load()}
	require.InDelta(t, 30, served[0]+served[1]+served[2], 4, "%v", served)
	if strings.Contains(t.Name(), "anchored") {
		served = served[:1]
	}
	for _, n := range served {
		require.GreaterOrEqual(t, n, int64(5), "%v", served)
	}
}

func TestProcessesTakeTurnsAgainAfterAStall(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		requireProgressAfterAnOutage(t, s, algorithms["token bucket"], redistest.Stall)
	})
}

func TestProcessesTakeTurnsAgainAfterEveryOutage(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	for _, outage := range redistest.Outages {
		t.Run(string(outage), func(t *testing.T) {
			everyKind(t, func(t *testing.T, s *redistest.Server, build constructor) {
				requireProgressAfterAnOutage(t, s, build, outage)
			})
		})
	}
}

// A closed client never recovers. Only waiters that have a reservation stay until its time.
func TestClosingTheClientEndsWaitersInAnOutage(t *testing.T) {
	t.Parallel()
	for _, outage := range redistest.Outages {
		t.Run(string(outage), func(t *testing.T) {
			virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
				network := s.Network(t)
				c := network.Client(t, obeys)
				l := must(t)(build(c, "x", ratelimit.PerSecond(1), &ratelimit.Options{Timeout: 500 * time.Millisecond}))
				waits := startWaits(t, l, 20)
				redistest.Sleep(1500 * time.Millisecond)
				network.Begin(outage)
				redistest.Sleep(4 * time.Second)
				require.NoError(t, c.Close())
				closed := time.Now()
				for _, w := range waits {
					<-w.done
					if w.err != nil {
						require.WithinRange(t, w.at, closed, closed.Add(time.Second), "%v", w.err)
					}
				}
				require.ErrorIs(t, waits[19].err, redis.ErrClosed)
				network.End()
				redistest.Sleep(time.Minute) // until the probes have ended
			})
		})
	}
}

func TestClosingTheClientEndsALongWait(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", perDay(1), nil))
		take(t, l, "u", 1)
		waits := startWaits(t, l, 3)
		require.NoError(t, c.Close())
		closed := time.Now()
		for _, w := range waits {
			<-w.done
			require.ErrorIs(t, w.err, redis.ErrClosed)
			require.WithinDuration(t, closed, w.at, 30*time.Second)
		}
	})
}

// A countingContext counts the calls of Done. A waiter makes one whenever it goes to sleep.
type countingContext struct {
	context.Context
	calls *atomic.Int64
}

func (c countingContext) Done() <-chan struct{} {
	c.calls.Add(1)
	return c.Context.Done()
}

// The waiters fill three windows. Only the first of each window checks whether it can move up.
func TestIdleWorkDoesNotGrowWithTheWaiters(t *testing.T) {
	t.Parallel()
	type work struct{ sleeps, trips int }
	idleWork := func(build constructor, perWindow int) (w work) {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			c := client(t, s)
			l := must(t)(build(c, "x", ratelimit.Limit{Events: perWindow, Per: 15 * time.Second}, nil))
			take(t, l, "u", perWindow)
			sent, sleeps := redistest.Count(c), new(atomic.Int64)
			var wg sync.WaitGroup
			for range 3 * perWindow {
				wg.Go(func() {
					if _, err := l.Wait(countingContext{ctx, sleeps}, "u"); err != nil {
						t.Error(err)
					}
				})
				redistest.Sleep(0)
			}
			sent.Reset()
			sleeps.Store(0)
			redistest.Sleep(5 * time.Second)
			w = work{int(sleeps.Load()), sent.Trips()}
			wg.Wait()
		})
		return w
	}
	for _, build := range []constructor{algorithms["fixed window"], patiently(rules(ratelimit.FixedWindow))} {
		few := idleWork(build, 2)
		require.Positive(t, few.sleeps)
		require.Equal(t, few, idleWork(build, 20))
	}
}

// Thirty processes share one event every 20 seconds, so most of their heads wait beyond the horizon and
// lose more slots than askAhead has full steps. Every third process is further from Redis.
func TestManyProcessesTakeTurns(t *testing.T) {
	t.Parallel()
	const processes, per = 30, 20 * time.Second
	for _, test := range []struct {
		algorithm string
		further   time.Duration
		isSlow    bool
	}{
		{"token bucket", 2 * time.Millisecond, false},
		{"token bucket", 400 * time.Millisecond, true},
		{"sliding window", 100 * time.Millisecond, true},
	} {
		t.Run(fmt.Sprint(test.algorithm, "/", test.further), func(t *testing.T) {
			t.Parallel()
			if test.isSlow {
				redistest.Slow(t)
			}
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				var all [processes]*busyProcess
				for i := range all {
					all[i] = startBusyProcess(t, s, algorithms[test.algorithm], ratelimit.Limit{Events: 1, Per: per}, 1)
					latency := time.Millisecond
					if i%3 == 0 {
						latency += test.further
					}
					all[i].network.SetLatency(latency)
				}
				redistest.Sleep(processes * per)
				for _, p := range all {
					p.served.Store(0)
				}
				redistest.Sleep((processes + 5) * per)
				for i, p := range all {
					require.Contains(t, []int64{1, 2}, p.served.Load(), "turns of process %d in one round", i)
				}
			})
		})
	}
}
