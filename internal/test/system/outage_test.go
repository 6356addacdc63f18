package system_test

import (
	"fmt"
	"slices"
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

type outage struct {
	name     string
	causes   []string // the error contains one of them
	oneShard bool     // only keys on one server of a cluster are affected
	// begin starts servers. strike begins the outage, and heal returns when Redis can reply again.
	begin func(t *testing.T) (c redispatterns.Client, strike, heal func() error)
}

// refused has the causes of a closed port. go-redis dials several times before it reports the refusal,
// and on a busy machine the limiter's timeout can end first.
var refused = []string{"connection refused", "no connection to Redis"}

var outages = []outage{
	{"Redis hangs", []string{"no reply from Redis", "no connection to Redis"}, false, func(t *testing.T) (redispatterns.Client, func() error, func() error) {
		s, p := redistest.Own(t)
		return s.Client(t, ends), p.Pause, p.Resume
	}},
	{"One primary of three hangs", []string{"no reply from Redis", "no connection to Redis"}, true, func(t *testing.T) (redispatterns.Client, func() error, func() error) {
		cluster := redistest.OwnCluster(t, 3, time.Minute)
		shard, err := cluster.ShardOf(ctx, "ratelimit:x:0")
		require.NoError(t, err)
		c := cluster.Client(t, func(o *redis.ClusterOptions) { o.ContextTimeoutEnabled = true })
		return c, shard.Master.Pause, shard.Master.Resume
	}},
	{"Nothing listens on the port", refused, false, func(t *testing.T) (redispatterns.Client, func() error, func() error) {
		s, p := redistest.Own(t)
		c := s.Client(t, ends, func(o *redis.Options) { o.Network, o.Addr = "tcp", p.Addr })
		return c, func() error { p.Kill(); return nil }, p.Restart
	}},
	{"The connection pool is full", []string{"no connection to Redis"}, false, func(t *testing.T) (redispatterns.Client, func() error, func() error) {
		s, _ := redistest.Own(t)
		c := s.Client(t, ends, func(o *redis.Options) { o.PoolSize = 4 })
		var taken []*redis.Conn
		return c, func() error {
				for range 4 {
					conn := c.Conn()
					taken = append(taken, conn)
					if err := conn.Ping(ctx).Err(); err != nil {
						return err
					}
				}
				return nil
			}, func() error {
				for _, conn := range taken {
					_ = conn.Close()
				}
				return nil
			}
	}},
	{"The server is a replica (READONLY)", []string{"READONLY"}, false, func(t *testing.T) (redispatterns.Client, func() error, func() error) {
		s, _ := redistest.Own(t)
		admin := s.Client(t)
		replicaOf := func(of ...any) func() error {
			return func() error { return admin.Do(ctx, append([]any{"replicaof"}, of...)...).Err() }
		}
		return s.Client(t, ends), replicaOf("127.0.0.1", "1"), replicaOf("no", "one")
	}},
	{"A primary dies and its replica takes over", refused, true, func(t *testing.T) (redispatterns.Client, func() error, func() error) {
		cluster := redistest.Replicated(t, 4*time.Second)
		shard, err := cluster.ShardOf(ctx, "ratelimit:x:0")
		require.NoError(t, err)
		c := cluster.Client(t, func(o *redis.ClusterOptions) { o.ContextTimeoutEnabled = true })
		return c, func() error { shard.Master.Kill(); return nil }, func() error { return cluster.Promoted(ctx, "ratelimit:x:0", shard.Master) }
	}},
}

func ends(o *redis.Options) { o.ContextTimeoutEnabled = true }

// TestRateLimitsDuringAnOutage checks the numbers in docs/guarantees.md.
func TestRateLimitsDuringAnOutage(t *testing.T) {
	t.Parallel()
	const quick = 100 * time.Microsecond
	machine := redistest.Real(t).Client(t)
	for i, o := range outages {
		t.Run(o.name, func(t *testing.T) {
			if i > 0 { // one outage is enough for a quick run
				redistest.Slow(t)
			}
			c, strike, heal := o.begin(t)
			l, err := ratelimit.NewSlidingCounter(c, "x", ratelimit.PerHour(1_000_000), nil)
			require.NoError(t, err)
			allow := func(key string) error { _, err := l.Allow(ctx, key); return err }
			for i := range 100 {
				redistest.Eventually(t, func() bool { return allow(fmt.Sprint(i)) == nil }, "a first reply")
			}

			late, began := redistest.Lateness(t, machine), time.Now()
			require.NoError(t, strike())
			var callers sync.WaitGroup
			for range 8 {
				callers.Go(func() {
					for took := time.Hour; took > quick && time.Since(began) < redistest.Patience; {
						sent := time.Now()
						if err := allow("0"); err != nil {
							took = time.Since(sent)
						}
					}
				})
			}
			callers.Wait()
			noticed := time.Since(began)
			require.Less(t, noticed, time.Second+5*late())
			times := make([]time.Duration, 501)
			for i := range times {
				sent := time.Now()
				err := allow("0")
				times[i] = time.Since(sent)
				require.Error(t, err)
				require.True(t, slices.ContainsFunc(o.causes, func(cause string) bool { return strings.Contains(err.Error(), cause) }), err.Error())
			}
			slices.Sort(times)
			require.Less(t, times[len(times)/2], quick)
			failed := 0
			for i := range 100 {
				err := allow(fmt.Sprint(i))
				if err != nil { // on a busy machine, one call can time out
					err = allow(fmt.Sprint(i))
				}
				if err != nil {
					failed++
				}
			}
			if o.oneShard {
				require.Less(t, failed, 60, "keys on other servers are affected")
			}

			late = redistest.Lateness(t, machine)
			require.NoError(t, heal())
			healed := time.Now()
			redistest.Eventually(t, func() bool { return allow("0") == nil }, "decisions by Redis")
			recovered := time.Since(healed)
			require.Less(t, recovered, 3*time.Second+5*late())
		})
	}
}
