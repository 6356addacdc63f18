package rediscall_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestHangingServer(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	p, ctx := s.Proxy(t), context.Background()
	kinds := clients(t, p)
	for name, redisClient := range kinds {
		_, err := count.Int(ctx, client(t, redisClient), script.Keys{name}) // opens a connection
		require.NoError(t, err)
	}
	p.BlackHole(true)
	defer p.BlackHole(false)
	for name, redisClient := range kinds {
		c, err := rediscall.NewClient(redisClient, 100*time.Millisecond)
		require.NoError(t, err)
		for _, sc := range []*script.Script{count, count.NoRetry()} {
			began := time.Now()
			_, err = sc.Int(ctx, c, script.Keys{"k"})
			require.Error(t, err, name)
			require.NotErrorIs(t, err, context.DeadlineExceeded, name)
			require.Less(t, time.Since(began), 3*time.Second, name)

			canceled, cancel := context.WithTimeout(ctx, time.Millisecond)
			_, err = sc.Int(canceled, c, script.Keys{"k"})
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded, name)
		}
	}
}

// hanging is a client that never returns from a call before the test ends.
type hanging struct {
	redispatterns.Client
	end     chan struct{}
	running atomic.Int32
}

func (h *hanging) Process(context.Context, redis.Cmder) error {
	h.running.Add(1)
	defer h.running.Add(-1)
	<-h.end
	return nil
}

func TestUnfinishedCallsAreLimited(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		h := &hanging{Client: s.Client(t), end: make(chan struct{})}
		c, err := rediscall.NewClient(h, 100*time.Millisecond)
		require.NoError(t, err)
		ctx := context.Background()
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				_, err := count.Int(ctx, c, script.Keys{"a"})
				assert.EqualError(t, err, "no reply from Redis within 100ms")
			})
		}
		calls.Wait()
		_, err = count.NoRetry().Int(ctx, c, script.Keys{"a"})
		require.ErrorContains(t, err, "too many calls are waiting")
		require.True(t, rediscall.IsUnsent(err))
		require.False(t, rediscall.MayHaveExecuted(err))
		require.EqualValues(t, 100, h.running.Load())
		other := "b"
		for c.Server(other) == c.Server("a") {
			other += "b"
		}
		_, err = count.Int(ctx, c, script.Keys{other})
		require.ErrorContains(t, err, "no reply", "keys of another server are not affected")

		close(h.end)
		redistest.Sleep(0)
		require.Zero(t, h.running.Load())
		_, err = count.Int(ctx, c, script.Keys{"a"})
		require.NoError(t, err)
	})
}

func TestEndedContextSendsNothing(t *testing.T) {
	t.Parallel()
	redisClient := redistest.Mini(t).Client(t)
	c, n := client(t, redisClient), redistest.Count(redisClient)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for _, sc := range []*script.Script{count, count.NoRetry()} {
		_, err := sc.Int(ctx, c, script.Keys{"k"})
		require.ErrorIs(t, err, context.Canceled)
		require.False(t, rediscall.MayHaveExecuted(err))
	}
	require.Zero(t, n.Trips())
}

// seeing is a client that only looks at the context of each call.
type seeing struct {
	*redis.Client
	see func(context.Context)
}

func (s seeing) Process(ctx context.Context, _ redis.Cmder) error {
	s.see(ctx)
	return nil
}

func TestContextOfACall(t *testing.T) {
	t.Parallel()
	type key struct{}
	const timeout = time.Minute
	canceled, cancel := context.WithCancel(context.WithValue(context.Background(), key{}, "x"))
	defer cancel()
	soon, cancel := context.WithTimeout(canceled, time.Second)
	defer cancel()
	late, cancel := context.WithTimeout(canceled, time.Hour)
	defer cancel()
	for name, ctx := range map[string]context.Context{
		"canceled": canceled, "soon": soon, "late": late, "without end": context.WithoutCancel(canceled),
	} {
		var seen context.Context
		redisClient := redis.NewClient(&redis.Options{ContextTimeoutEnabled: true})
		t.Cleanup(func() { _ = redisClient.Close() })
		c := client(t, seeing{redisClient, func(ctx context.Context) { seen = ctx }})
		for range 2 {
			_, err := count.Int(ctx, c, script.Keys{"k"})
			require.NoError(t, err)
			end, ok := seen.Deadline()
			require.True(t, ok, name)
			require.LessOrEqual(t, time.Until(end), timeout, name)
			require.NotNil(t, seen.Done(), name)
			require.Equal(t, "x", seen.Value(key{}), name)
		}
	}
}

func TestDialTimeoutIsNotTheCallersDeadline(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		slow := &net.OpError{Op: "dial", Net: "tcp", Err: context.DeadlineExceeded}
		c := client(t, &replying{Client: s.Client(t), errs: slices.Repeat([]error{slow}, 4)})
		_, err := count.NoRetry().Int(t.Context(), c, script.Keys{"k"})
		require.ErrorContains(t, err, "no connection to Redis: dial tcp")
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		require.True(t, rediscall.IsUnsent(err))
	})
}

func TestTimeoutOfACommandInAPipeline(t *testing.T) {
	t.Parallel()
	p := redistest.Mini(t).Proxy(t)
	p.BlackHole(true)
	c, err := rediscall.NewClient(p.Client(t, redistest.ObeyContext), 20*time.Millisecond)
	require.NoError(t, err)
	cmd := redis.NewIntCmd(t.Context(), "zcard", "k")
	redistest.Eventually(t, func() bool {
		_, _ = rediscall.Retry(t.Context(), c, "k", func(ctx context.Context) (bool, error) { return true, c.Pipelined(ctx, cmd) })
		return cmd.Err() != nil
	}, "the command is sent")
	require.NotErrorIs(t, cmd.Err(), context.DeadlineExceeded)
}
