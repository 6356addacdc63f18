package clock_test

import (
	"context"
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
