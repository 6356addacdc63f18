package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Programs alert or reconnect on the predicates of go-redis, also while the breaker answers for Redis.
func TestErrorsOfAnOpenBreakerMatchTheirCause(t *testing.T) {
	t.Parallel()
	for text, matches := range map[string]func(error) bool{
		"READONLY You can't write against a read only replica.": redis.IsReadOnlyError,
		"NOREPLICAS Not enough good replicas to write.":         redis.IsNoReplicasError,
		"LOADING Redis is loading the dataset in memory":        redis.IsLoadingError,
		"CLUSTERDOWN The cluster is down":                       redis.IsClusterDownError,
		"MASTERDOWN Link with MASTER is down":                   redis.IsMasterDownError,
	} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			// go-redis has types of its own for these replies, so a server has to send them.
			refusal := client(t, s).Eval(ctx, "return {err = ARGV[1]}", nil, text).Err()
			err := errorOfOpenBreaker(t, s, refusal)
			require.True(t, matches(err), "%v", err)
			require.ErrorAs(t, err, new(redis.Error))
		})
	}
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		err := errorOfOpenBreaker(t, s, refuses(ctx))
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.ErrorAs(t, err, new(*net.OpError))

		err = errorOfOpenBreaker(t, s, noReply)
		require.False(t, rediscall.MayHaveExecuted(err), "only the earlier calls were sent")
	})
}

// errorOfOpenBreaker returns the error of Allow after slow failures with cause have opened the breaker.
func errorOfOpenBreaker(t *testing.T, s *redistest.Server, cause error) (err error) {
	t.Helper()
	c := newFaulty(t, s.Client(t, obeys))
	defer time.Sleep(time.Minute) // until the probe has ended
	defer c.heal()
	c.set(func(context.Context) error {
		time.Sleep(100 * time.Millisecond)
		return cause
	})
	l := must(t)(algorithms["token bucket"](c, "x", perDay(5), nil))
	for range 4 {
		_, err = l.Allow(ctx, "u")
	}
	require.ErrorContains(t, err, "not asked")
	require.ErrorIs(t, err, ratelimit.ErrUnavailable)
	require.NotErrorIs(t, err, ratelimit.ErrNoReply)
	return err
}

// Some programs make a limiter for each request. Their breakers share one probe, which closes them all.
func TestLimitersShareAProbe(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*faulty) func(context.Context) error{
		"hang":    func(c *faulty) func(context.Context) error { return c.replyTime(never) },
		"refused": func(*faulty) func(context.Context) error { return refuses },
		"READONLY": func(*faulty) func(context.Context) error {
			return func(context.Context) error { return errReadOnly }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onFaulty(t, func(t *testing.T, c *faulty) {
				var commands atomic.Int32
				c.set(func(ctx context.Context) error {
					commands.Add(1)
					return fault(c)(ctx)
				})
				var limiters []*ratelimit.Limiter
				for i := range 30 {
					l := must(t)(ratelimit.NewTokenBucket(c, fmt.Sprint("x", i), perDay(5), nil))
					for range 4 {
						require.Error(t, second(l.Allow(ctx, "u")))
					}
					require.ErrorContains(t, second(l.Allow(ctx, "u")), "not asked")
					limiters = append(limiters, l)
					time.Sleep(5 * time.Second) // so that abandoned calls end
				}
				commands.Store(0)
				time.Sleep(10 * time.Second)
				require.Positive(t, commands.Load())
				require.LessOrEqual(t, commands.Load(), int32(140), "one probe sends four commands in 310 ms or more")

				c.heal()
				time.Sleep(time.Second)
				for _, l := range limiters {
					require.True(t, take(t, l, "u", 1).Allowed)
				}
			})
		})
	}
}

var errReadOnly = reply("READONLY You can't write against a read only replica.")

// A server that is too slow for one limiter's Timeout must not keep another's breaker open.
func TestLimitersWithOtherTimeoutsRecoverSeparately(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		hasty := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(5), &ratelimit.Options{Timeout: 50 * time.Millisecond}))
		patient := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(5), nil))
		c.set(c.replyTime(never))
		for _, l := range []*ratelimit.Limiter{hasty, patient} {
			for range 3 {
				require.ErrorIs(t, second(l.Allow(ctx, "u")), ratelimit.ErrNoReply)
			}
		}
		c.set(c.replyTime(100 * time.Millisecond))
		time.Sleep(2 * time.Second)
		require.True(t, take(t, patient, "u", 1).Allowed)
		require.ErrorContains(t, second(hasty.Allow(ctx, "u")), "not asked")
	})
}

func TestBreakerOfAClientThatIsNotComparable(t *testing.T) {
	t.Parallel()
	type wrapper struct {
		redispatterns.Client
		_ []string
	}
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(wrapper{Client: c}, "x", perDay(5), nil))
		c.set(refuses)
		for range 3 {
			require.Error(t, second(l.Allow(ctx, "u")))
		}
		require.ErrorContains(t, second(l.Allow(ctx, "u")), "not asked")
		c.heal()
		time.Sleep(time.Second)
		require.True(t, take(t, l, "u", 1).Allowed)
	})
}

// A process that runs short of CPU gets to see the timeouts of its calls one after another, although Redis
// is healthy. The first three open the breaker for one round trip. The others must not open it again.
func TestOldCallsDoNotReopenTheBreaker(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const calls, roundTrip = 12, 30 * time.Millisecond
		c := newFaulty(t, s.Client(t, obeys))
		l := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(1000), nil))
		take(t, l, "u", 1)
		var started, probes atomic.Int32
		c.set(func(context.Context) error {
			if i := started.Add(1); i <= calls {
				time.Sleep(500*time.Millisecond + time.Duration(i)*4*roundTrip)
				return noReply
			}
			probes.Add(1)
			time.Sleep(roundTrip)
			return nil
		})
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() {
				if _, err := l.Allow(ctx, "u"); !errors.Is(err, ratelimit.ErrNoReply) {
					t.Errorf("got %v, want ErrNoReply", err)
				}
			})
		}
		wg.Wait()
		redistest.Sleep(roundTrip)
		require.EqualValues(t, 1, probes.Load())
		require.True(t, take(t, l, "u", 1).Allowed)
	})
}

// onlyUsersServerWorks is a cluster in which all keys but those of one user lie on a primary that hangs.
type onlyUsersServerWorks struct{ masters }

func (m onlyUsersServerWorks) Process(ctx context.Context, cmd redis.Cmder) error {
	if strings.Contains(cmd.String(), ":fine:") {
		return m.healthy.Process(ctx, cmd)
	}
	return m.sick.Process(ctx, cmd)
}

// A new fixed window needs the time of Redis, and must not depend on another primary for it.
func TestFixedWindowAsksItsOwnPrimaryForTheTime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		m := masters{sick: newFaulty(t, s.Client(t, obeys)), healthy: newFaulty(t, s.Client(t, obeys))}
		m.sick.mayMiss() // It must not be asked.
		m.sick.set(m.sick.replyTime(never))
		l := must(t)(ratelimit.NewFixedWindow(onlyUsersServerWorks{m}, "x", ratelimit.PerMinute(5), nil))
		for range 3 { // The estimate of the time expires after a minute.
			took, err := takes(ctx, l, "fine")
			require.NoError(t, err)
			require.Zero(t, took)
			time.Sleep(2 * time.Minute)
		}
	})
}
