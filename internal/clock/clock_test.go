package clock_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/clock"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m) }

func TestNow(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		ctx, redisClient := context.Background(), s.Client(t)
		trips := redistest.Count(redisClient)
		client, err := rediscall.NewClient(redisClient, time.Second)
		require.NoError(t, err)
		c, ahead := clock.New(client), time.Hour
		s.Mini.SetError("LOADING")
		short, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		_, err = c.Now(short, "k")
		require.Error(t, err)
		s.Mini.SetError("")

		check := func(wantTrips int) {
			t.Helper()
			trips.Reset()
			s.Mini.SetTime(time.Now().Add(ahead))
			now, err := c.Now(ctx, "k")
			require.NoError(t, err)
			require.WithinDuration(t, time.Now().Add(ahead), now, time.Millisecond)
			require.Equal(t, wantTrips, trips.Trips())
		}
		check(2) // EVALSHA and EVAL
		time.Sleep(59 * time.Second)
		check(0)
		time.Sleep(2 * time.Second)
		ahead = -time.Hour // the server's clock was set
		check(1)
		check(0)
		time.Sleep(time.Hour)
		s.Mini.SetError("LOADING")
		short, cancel = context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		now, err := c.Now(short, "k")
		defer redistest.Sleep(time.Second) // The request ends in the background.
		require.NoError(t, err, "the old estimate remains")
		require.WithinDuration(t, time.Now().Add(ahead), now, time.Millisecond)
	})
}

// slow is a client whose replies take some time.
type slow struct {
	*redis.Client
	delay time.Duration
}

func (s *slow) Process(ctx context.Context, cmd redis.Cmder) error {
	defer time.Sleep(s.delay)
	return s.Client.Process(ctx, cmd)
}

func TestSlowReplies(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		redisClient := &slow{Client: s.Client(t)}
		client, err := rediscall.NewClient(redisClient, time.Second)
		require.NoError(t, err)
		_, err = clock.New(client).Now(context.Background(), "k") // loads the script
		require.NoError(t, err)
		redisClient.delay = 40 * time.Millisecond
		c := clock.New(client)
		errorOf := func() time.Duration {
			now, err := c.Now(context.Background(), "k")
			require.NoError(t, err)
			return time.Since(now).Abs()
		}
		require.Greater(t, errorOf(), 10*time.Millisecond)
		redisClient.delay = 0
		time.Sleep(1100 * time.Millisecond)
		require.Less(t, errorOf(), time.Millisecond, "a bad estimate is soon replaced")
		redisClient.delay = 40 * time.Millisecond
		time.Sleep(time.Hour)
		require.Less(t, errorOf(), time.Millisecond, "a slow reply does not spoil a good estimate")
	})
}

// distant returns a Clock behind a network, and the client for which it counts requests and connections.
func distant(t *testing.T, s *redistest.Server, obeysDeadlines bool) (*clock.Clock, *redistest.Network, *redis.Client) {
	network := s.Network(t)
	rdb := network.Client(t, func(o *redis.Options) { o.ContextTimeoutEnabled = obeysDeadlines })
	return clock.New(redistest.Must[*rediscall.Client](t)(rediscall.NewClient(rdb, 5*time.Second))), network, rdb
}

func TestDistantRedis(t *testing.T) {
	t.Parallel()
	for _, latency := range []time.Duration{20, 60, 120, 300} {
		for _, obeysDeadlines := range []bool{true, false} {
			latency := latency * time.Millisecond
			t.Run(fmt.Sprint(latency, " deadlines ", obeysDeadlines), func(t *testing.T) {
				redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
					c, network, rdb := distant(t, s, obeysDeadlines)
					network.SetLatency(latency)
					redistest.Must[time.Time](t)(c.Now(t.Context(), "k"))
					trips := redistest.Count(rdb)
					for began := time.Now(); time.Since(began) < 5*time.Minute; {
						time.Sleep(250 * time.Millisecond)
						now := redistest.Must[time.Time](t)(c.Now(t.Context(), "k"))
						if time.Since(began) > 2*time.Second {
							require.WithinDuration(t, time.Now(), now, latency/2)
						}
					}
					require.InDelta(t, 7, trips.Trips(), 1, "three requests in the first minute, then one a minute")
					require.EqualValues(t, 1, rdb.PoolStats().Misses, "one connection")
				})
			})
		}
	}
}

// After a failover, the server is far away and its clock differs.
func TestRedisMovesAway(t *testing.T) {
	t.Parallel()
	for _, obeysDeadlines := range []bool{true, false} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			c, network, rdb := distant(t, s, obeysDeadlines)
			redistest.Must[time.Time](t)(c.Now(t.Context(), "k"))
			network.SetLatency(300 * time.Millisecond)
			time.Sleep(time.Minute)
			s.Mini.SetTime(time.Now().Add(time.Hour))
			var now time.Time
			for range 3 {
				now = redistest.Must[time.Time](t)(c.Now(t.Context(), "k"))
				time.Sleep(time.Second)
			}
			require.WithinDuration(t, time.Now().Add(time.Hour), now, 5*time.Second)
			require.EqualValues(t, 1, rdb.PoolStats().Misses, "one connection")
		})
	}
}

func TestHangingRedisHardlyDelaysCallersAndIsLogged(t *testing.T) {
	log := redistest.CaptureLog(t)
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, _, rdb := distant(t, s, true)
		redistest.Must[time.Time](t)(c.Now(t.Context(), "k"))
		rdb.AddHook(redistest.Around(func([]redis.Cmder, func() error) error {
			time.Sleep(time.Second)
			return errors.New("no reply")
		}))
		time.Sleep(time.Minute)
		var waited time.Duration
		for range 9 {
			began := time.Now()
			now := redistest.Must[time.Time](t)(c.Now(t.Context(), "k"))
			require.WithinDuration(t, time.Now(), now, time.Millisecond)
			waited += time.Since(began)
			time.Sleep(time.Second)
		}
		require.Equal(t, 300*time.Millisecond, waited, "requests after 0, 1 and 5 seconds")
	})
	require.Len(t, log.Lines(), 1)
	require.Regexp(t, "could not read the time of Redis.*no reply", log.Lines()[0])
}

func TestNowOnRealRedis(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
	client, err := rediscall.NewClient(s.Client(t), time.Second)
	require.NoError(t, err)
	before, began := s.Now(t), time.Now()
	now, err := clock.New(client).Now(context.Background(), "k")
	require.NoError(t, err)
	require.WithinRange(t, now, before.Add(-time.Since(began)), s.Now(t).Add(time.Since(began)))
}
