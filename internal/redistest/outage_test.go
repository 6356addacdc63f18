package redistest_test

import (
	"context"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func noRetries(o *redis.Options) { o.MaxRetries, o.DialerRetries = -1, 1 }

func TestOutages(t *testing.T) {
	t.Parallel()
	const callers = 50
	incr := redis.NewScript(`return redis.call('INCR', KEYS[1])`)
	for outage, isCause := range map[redistest.Outage]func(error) bool{
		redistest.Stall:         os.IsTimeout,
		redistest.Disconnection: func(err error) bool { return assert.ErrorIs(t, err, syscall.ECONNREFUSED) },
		redistest.ReadOnly:      redis.IsReadOnlyError,
		redistest.Loading:       redis.IsLoadingError,
	} {
		t.Run(string(outage), func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				n, ctx := s.Network(t), t.Context()
				c := n.Client(t, redistest.ObeyContext, noRetries)
				redistest.FillPool(t, c, callers)
				require.NoError(t, incr.Load(ctx, c).Err())

				began, ended := time.Now(), n.Interrupt(outage, 2*time.Second)
				var wg sync.WaitGroup
				for range callers {
					wg.Go(func() {
						ctx, cancel := context.WithTimeout(ctx, time.Second)
						defer cancel()
						err := incr.Run(ctx, c, []string{"n"}).Err()
						assert.True(t, isCause(err), "%v", err)
					})
				}
				wg.Wait()
				<-ended
				require.Equal(t, 2*time.Second, time.Since(began))

				redistest.Sleep(0)
				want := 1
				if outage == redistest.Stall {
					want += callers // Redis executes what it has received
				}
				require.EqualValues(t, want, redistest.Must[int](t)(incr.Run(ctx, c, []string{"n"}).Int()))
			})
		})
	}
}

// The first subtest shows that the expectations are those of a real replica.
func TestReadOnlyIsLikeAReplica(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, c *redis.Client, demote func()) {
		ctx, keys := t.Context(), []string{redistest.ID()}
		run := func(source string) *redis.Cmd { return redis.NewScript(source).Run(ctx, c, keys) }
		require.NoError(t, c.Set(ctx, keys[0], "kept", time.Minute).Err())
		demote()
		require.True(t, redis.IsReadOnlyError(c.Del(ctx, keys[0]).Err()))
		require.True(t, redis.IsReadOnlyError(run(`return redis.call('DEL', KEYS[1])`).Err()))
		require.Contains(t, run(`return redis.pcall('DEL', KEYS[1]).err`).Val(), "READONLY")
		require.ErrorContains(t, run(`return redis.call('HGET', KEYS[1], 'f')`).Err(), "WRONGTYPE")
		require.ErrorContains(t, run(`return redis.error_reply('OWN error')`).Err(), "OWN error")
		require.Equal(t, "kept", run(`return redis.call('GET', KEYS[1]) -- a comment`).Val())
		require.Equal(t, "kept", c.Get(ctx, keys[0]).Val())
	}
	t.Run("replica", func(t *testing.T) {
		s, _ := redistest.Own(t)
		_, process := redistest.Own(t, "--user", "default", "on", "nopass", "+ping") // refuses to replicate, so the data stays
		c := s.Client(t, noRetries)
		check(t, c, func() {
			require.NoError(t, c.Do(t.Context(), "replicaof", "127.0.0.1", process.Addr[len("127.0.0.1:"):]).Err())
		})
	})
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		n := s.Network(t)
		check(t, n.Client(t, noRetries), func() { n.Begin(redistest.ReadOnly) })
	})
}

func TestSubscriptionResumesAfterOutages(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		n, ctx := s.Network(t), t.Context()
		subscription := n.Client(t).Subscribe(ctx, "news")
		defer subscription.Close()
		messages := subscription.Channel()
		n.MayMiss() // an idle subscription sends nothing
		for _, outage := range redistest.Outages {
			<-n.Interrupt(outage, 2*time.Second)
			redistest.Sleep(time.Second)
			require.NoError(t, s.Client(t).Publish(ctx, "news", string(outage)).Err())
			require.EqualValues(t, outage, (<-messages).Payload)
		}
	})
}
