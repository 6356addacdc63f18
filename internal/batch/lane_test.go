package batch_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/batch"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// watchedContext counts the calls of Done, each of which stands for a context with a timer.
type watchedContext struct {
	context.Context
	waits *atomic.Int32
}

func (c watchedContext) Done() <-chan struct{} {
	c.waits.Add(1)
	return c.Context.Done()
}

func TestOnlyCallersOfASlowBatchWatchTheirContexts(t *testing.T) {
	for latency, watched := range map[time.Duration]bool{time.Millisecond: false, time.Second: true} {
		redistest.Virtual(t, func(t *testing.T, server *redistest.Server) {
			c := server.Client(t, asConnect)
			tap(c).latency = latency
			require.NoError(t, batch.Force(c))
			s, ctx := newSender(t, c), watchedContext{t.Context(), new(atomic.Int32)}
			crowd(func(i int) {
				_, err := s.add(ctx, key(i), 1)
				assert.NoError(t, err)
			})
			require.Equal(t, watched, ctx.waits.Load() > 0, latency)
		})
	}
}

func TestCancellationIsNoticedWithinFiveMilliseconds(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, server *redistest.Server) {
		c := server.Client(t, asConnect, func(o *redis.Options) {
			dial := o.Dialer
			o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				time.Sleep(time.Second)
				return dial(ctx, network, addr)
			}
		})
		require.NoError(t, batch.Force(c))
		s := newSender(t, c)
		crowd(func(i int) {
			began, after := time.Now(), time.Duration(i+1)*time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(after, cancel)
			_, err := s.add(ctx, key(i), 1)
			assert.ErrorIs(t, err, context.Canceled)
			assert.True(t, rediscall.IsUnsent(err), "%v", err)
			assert.Equal(t, max(after, 5*time.Millisecond), time.Since(began))
		})
		redistest.Sleep(2 * time.Second)
		require.Empty(t, server.Mini.Keys())
	})
}
