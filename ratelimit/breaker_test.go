package ratelimit_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// takes returns how long a call of Allow takes in virtual time, and its error.
func takes(ctx context.Context, l *ratelimit.Limiter, key string) (time.Duration, error) {
	began := time.Now()
	_, err := l.Allow(ctx, key)
	return time.Since(began), err
}

// A server that does not reply costs three calls their Timeout. Later calls fail at once, until it
// replies to a probe.
func TestServerThatHangs(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		const timeout = 200 * time.Millisecond
		for name, build := range algorithms {
			l := must(t)(build(c, name, perDay(5), &ratelimit.Options{Timeout: timeout}))
			take(t, l, "u", 1)
			c.set(c.replyTime(never))
			for range 3 {
				took, err := takes(ctx, l, "u")
				require.Equal(t, 1, strings.Count(err.Error(), "outcome unknown"), "%s: %v", name, err)
				require.NotErrorIs(t, err, context.DeadlineExceeded, "it is not the caller's")
				require.InDelta(t, timeout, took, float64(10*time.Millisecond), name)
			}
			for range 10 {
				took, err := takes(ctx, l, "u")
				require.ErrorContains(t, err, "Redis was not asked because it is unavailable: ", name)
				require.NotContains(t, err.Error(), "unknown")
				require.Zero(t, took)
			}
			c.heal()
			time.Sleep(time.Second)
			take(t, l, "u", 1)
		}
	})
}

// A process that starts while Redis hangs does not know the time of Redis, but fails as fast.
func TestServerThatHangsFromTheBeginning(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		for _, name := range []string{"fixed window", "rules", "rule of bucket"} {
			c.set(c.replyTime(never))
			l := must(t)(algorithms[name](c, name, ratelimit.Daily(5, time.UTC), &ratelimit.Options{Timeout: 200 * time.Millisecond, OnFailure: ratelimit.FailOpen}))
			for i := range 10 {
				took, err := takes(ctx, l, "u")
				require.NoError(t, err)
				require.Equal(t, i < 3, took > 0, "%s: call %d took %v", name, i, took)
			}
			c.heal()
			time.Sleep(time.Second)
			require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
		}
	})
}

// Without a connection nothing is sent, so the outcome is known.
func TestServerWithoutAConnection(t *testing.T) {
	t.Parallel()
	for cause, fault := range map[string]func(context.Context) error{
		"connection refused": refuses, "connection pool timeout": func(context.Context) error { return redis.ErrPoolTimeout },
	} {
		onFaulty(t, func(t *testing.T, c *faulty) {
			for name, build := range algorithms {
				c.set(fault)
				l := must(t)(build(c, "x", perDay(5), nil))
				for op, call := range everyCall(l, "u") {
					err := call(ctx)
					require.ErrorContains(t, err, cause, "%s, %s", name, op)
					require.NotContains(t, err.Error(), "unknown")
					require.NotErrorIs(t, err, context.DeadlineExceeded)
				}
				c.heal()
				time.Sleep(time.Second)
				take(t, l, name, 1)
			}
		})
	}
}

// A key of the wrong type concerns its own callers only, also if the replies are slow.
func TestErrorRepliesDoNotStopOthers(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewSlidingWindow(c, "x", perDay(5), nil))
		require.NoError(t, c.Set(ctx, "ratelimit:x:broken", "x", 0).Err())
		for _, delay := range []time.Duration{0, 120 * time.Millisecond} {
			c.set(c.replyTime(delay))
			for range 10 {
				_, err := l.Allow(ctx, "broken")
				require.ErrorContains(t, err, "WRONGTYPE")
				require.NotContains(t, err.Error(), "not asked")
			}
		}
		require.True(t, take(t, l, "fine", 1).Allowed)
	})
}

// Callers with deadlines that no Redis could meet do not stop the others.
func TestHastyCallersDoNotStopOthers(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(1), &ratelimit.Options{OnFailure: ratelimit.FailOpen}))
		take(t, l, "u", 1)
		c.set(c.replyTime(5 * time.Millisecond))
		for range 20 {
			hasty, cancel := context.WithTimeout(ctx, 2*time.Millisecond)
			_, _ = l.Allow(hasty, "v")
			cancel()
		}
		require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
	})
}

// Callers with deadlines before the Timeout find out as well that Redis hangs. Otherwise each would
// wait for its deadline.
func TestCallersWithDeadlinesNoticeAServerThatHangs(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(100), &ratelimit.Options{Timeout: 10 * time.Second, OnFailure: ratelimit.FailOpen}))
		take(t, l, "u", 1)
		c.set(c.replyTime(never))
		for i := range 10 {
			soon, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			took, err := takes(soon, l, "u")
			cancel()
			require.NoError(t, err)
			require.Equal(t, i < 3, took > 0, "call %d took %v", i, took)
		}
	})
}

func TestCanceledContextEndsADecision(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewSlidingCounter(c, "x", perDay(5), &ratelimit.Options{OnFailure: ratelimit.FailOpen}))
		c.set(c.replyTime(never))
		canceled, cancel := context.WithCancel(ctx)
		time.AfterFunc(50*time.Millisecond, cancel)
		took, err := takes(canceled, l, "u")
		require.ErrorIs(t, err, context.Canceled, "the failure policy is not for callers who have given up")
		require.InDelta(t, 50*time.Millisecond, took, float64(10*time.Millisecond))
	})
}

// masters is a cluster of two masters, one of which has the keys that begin with "sick".
type masters struct {
	redispatterns.Client
	sick, healthy *faulty
}

func (m masters) Options() *redis.ClusterOptions {
	return &redis.ClusterOptions{ContextTimeoutEnabled: m.sick.Options().ContextTimeoutEnabled}
}

func (m masters) MasterForKey(_ context.Context, key string) (*redis.Client, error) {
	return m.of(key).Client, nil
}

func (m masters) of(key string) *faulty {
	if strings.HasPrefix(key, "ratelimit:x:sick") {
		return m.sick
	}
	return m.healthy
}

func (m masters) Process(ctx context.Context, cmd redis.Cmder) error {
	key := cmd.Args()[1]
	if cmd.Name() == "evalsha" || cmd.Name() == "eval" {
		key = cmd.Args()[3]
	}
	return m.of(key.(string)).Process(ctx, cmd)
}

// A master that hangs concerns only its own keys, however many callers ask for them.
func TestOneMasterHangs(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		other := redis.NewClient(&redis.Options{
			Addr: "127.0.0.1:1", ContextTimeoutEnabled: c.Options().ContextTimeoutEnabled, Dialer: c.Options().Dialer, PoolSize: c.Options().PoolSize,
		})
		defer other.Close()
		m := masters{sick: newFaulty(t, other), healthy: c}
		defer m.sick.heal()
		l := must(t)(ratelimit.NewSlidingCounter(m, "x", perDay(1000), nil))
		take(t, l, "fine", 1)
		m.sick.set(c.replyTime(never))
		var wg sync.WaitGroup
		for i := range 200 {
			wg.Go(func() {
				if _, err := l.Allow(ctx, fmt.Sprint("sick", i)); err == nil {
					t.Error("a server that hangs has replied")
				}
			})
			wg.Go(func() {
				if took, err := takes(ctx, l, fmt.Sprint("fine", i)); err != nil || took > 0 {
					t.Errorf("after %v: %v", took, err)
				}
			})
		}
		wg.Wait()
		took, err := takes(ctx, l, "sick")
		require.ErrorContains(t, err, "not asked")
		require.Zero(t, took)
		m.sick.heal()
		time.Sleep(20 * time.Second) // until the client has given up
		take(t, l, "sick", 1)
	})
}

// Clients give up while Redis hangs. Later callers learn that it is down, and not that they have given up.
func TestServerIsDownAfterCanceledCalls(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewSlidingCounter(c, "x", perDay(5), nil))
		take(t, l, "u", 1)
		c.set(c.replyTime(never))
		for range 3 {
			canceled, cancel := context.WithCancel(ctx)
			time.AfterFunc(150*time.Millisecond, cancel)
			require.Error(t, second(l.Allow(canceled, "u")))
		}
		err := second(l.Allow(ctx, "u"))
		require.ErrorContains(t, err, "unavailable")
		require.NotErrorIs(t, err, context.Canceled)
	})
}

// The estimate of the time becomes old in a long outage. No call waits for a new one.
func TestOutageLongerThanAnEstimate(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewFixedWindow(c, "x", perDay(1000), &ratelimit.Options{OnFailure: ratelimit.FailOpen}))
		take(t, l, "u", 1)
		c.set(c.replyTime(never))
		defer c.heal()
		for range 3 {
			_, _ = takes(ctx, l, "u")
		}
		for range 200 {
			redistest.Sleep(time.Second)
			took, _ := takes(ctx, l, "u")
			require.Zero(t, took)
		}
	})
}

// The Timeout covers a command, but not a command with a handshake.
func TestProbeGetsThroughAHandshake(t *testing.T) {
	t.Parallel()
	for _, ms := range []time.Duration{20, 50, 150, 300} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			latency := ms * time.Millisecond
			take(t, must(t)(ratelimit.NewTokenBucket(client(t, s), "x", perDay(1000), nil)), "u", 1) // loads the script
			network := s.Network(t)
			network.SetLatency(latency)
			l := must(t)(ratelimit.NewTokenBucket(network.Client(t, obeys), "x", perDay(1000), &ratelimit.Options{Timeout: latency * 5 / 3}))
			for range 3 {
				require.Error(t, second(l.Allow(ctx, "u")), "at %v", latency)
			}
			time.Sleep(time.Second + 10*latency)
			for range 10 {
				require.NoError(t, second(l.Allow(ctx, "u")), "at %v", latency)
			}
			time.Sleep(time.Minute) // until the probes have ended
		})
	}
}

// A reply is an error reply of Redis.
type reply string

func (r reply) Error() string { return string(r) }
func (reply) RedisError()     {}

// The probe would ask for the same key, so the breaker would never close again.
func TestFinalRepliesOfADistantServerDoNotStopOthers(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(5), nil))
		c.set(func(context.Context) error {
			time.Sleep(150 * time.Millisecond)
			return reply("NOPERM no permissions to access a key")
		})
		for range 10 {
			require.NotContains(t, second(l.Allow(ctx, "u")).Error(), "not asked")
		}
	})
}

func TestViewsShareTheCircuitBreaker(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(1), nil))
		c.set(c.replyTime(never))
		for i := range 3 {
			require.ErrorIs(t, second(l.WithLimit(perDay(2+i)).Allow(ctx, "u")), ratelimit.ErrNoReply)
		}
		began := time.Now()
		require.ErrorIs(t, second(l.Allow(ctx, "u")), ratelimit.ErrUnavailable)
		require.Equal(t, began, time.Now())
	})
}

func TestBreakerOpensOnlyForWrites(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		network := s.Network(t)
		l := must(t)(build(network.Client(t, obeys), "x", perDay(2), &ratelimit.Options{
			Timeout: time.Second, BlockFor: time.Hour, OnFailure: ratelimit.FailOpen,
		}))
		take(t, l, "u", 1)
		take(t, l, "blocked", 3)
		requireOnlyReads := func() {
			t.Helper()
			began := time.Now()
			require.Equal(t, ratelimit.FromFailurePolicy, take(t, l, "u", 1).Source)
			require.Equal(t, began, time.Now(), "at once")
			require.False(t, take(t, l, "blocked", 1).Allowed)
			r := peek(t, l, "u")
			require.Equal(t, ratelimit.FromRedis, r.Source)
			require.Equal(t, 1, r.Remaining)
		}
		network.Begin(redistest.ReadOnly)
		take(t, l, "u", 1)
		requireOnlyReads()

		network.Begin(redistest.Loading)
		for i := range 5 {
			took, _ := takes(ctx, l, "u")
			require.Equal(t, i < 3, took > 0, "further failures open the breaker for reads too")
		}
		network.Begin(redistest.ReadOnly)
		time.Sleep(2 * time.Second)
		requireOnlyReads()

		network.End()
		time.Sleep(time.Second)
		require.Equal(t, ratelimit.FromRedis, take(t, l, "u", 1).Source)
	})
}

func TestBreakerOpensOnAPrimaryWithoutReplicas(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c := client(t, s)
	l := must(t)(algorithms["token bucket"](c, "x", perDay(5), &ratelimit.Options{BlockFor: time.Hour}))
	take(t, l, "u", 1)
	require.NoError(t, c.ConfigSet(ctx, "min-replicas-to-write", "1").Err())
	require.ErrorContains(t, second(l.Allow(ctx, "u")), "NOREPLICAS")
	require.Equal(t, 4, peek(t, l, "u").Remaining)
	require.ErrorContains(t, second(l.Allow(ctx, "u")), "not asked because it is unavailable: NOREPLICAS")
	require.NoError(t, c.ConfigSet(ctx, "min-replicas-to-write", "0").Err())
	redistest.Eventually(t, func() bool { return second(l.Allow(ctx, "u")) == nil }, "the breaker has closed")
}
