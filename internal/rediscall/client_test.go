package rediscall_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestMain(m *testing.M) { redistest.Main(m) }

var count = script.New("local n = redis.call('INCR', KEYS[1])", "redis.call('PEXPIRE', KEYS[1], 60000); return n")

func client(t testing.TB, c redispatterns.Client) *rediscall.Client {
	t.Helper()
	client, err := rediscall.NewClient(c, time.Minute)
	require.NoError(t, err)
	return client
}

func clients(t *testing.T, p *redistest.Proxy) map[string]redispatterns.Client {
	ap, err := p.Client(t).AutoPipeline()
	require.NoError(t, err)
	t.Cleanup(func() { _ = ap.Close() })
	async, err := p.Client(t).AsyncAutoPipeline()
	require.NoError(t, err)
	t.Cleanup(func() { _ = async.Close() })
	return map[string]redispatterns.Client{
		"client":                     p.Client(t),
		"client that obeys contexts": p.Client(t, func(o *redis.Options) { o.ContextTimeoutEnabled = true }),
		"wrapped client":             struct{ *redis.Client }{p.Client(t)},
		"AutoPipeliner":              ap,
		"asynchronous AutoPipeliner": async,
		"only the interface":         struct{ redispatterns.Client }{p.Client(t)},
	}
}

func TestNewClientWithNil(t *testing.T) {
	t.Parallel()
	for _, c := range []redispatterns.Client{nil, (*redis.Client)(nil), (*redis.ClusterClient)(nil)} {
		_, err := rediscall.NewClient(c, time.Second)
		require.EqualError(t, err, "the client is nil")
	}
}

func TestCleanup(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	tries := 0
	require.NoError(t, rediscall.Cleanup(ctx, func(ctx context.Context) error {
		tries++
		if tries < 3 {
			return errors.New("not yet")
		}
		_, bounded := ctx.Deadline()
		require.True(t, bounded)
		return ctx.Err()
	}))
	require.Equal(t, 3, tries)
	require.EqualError(t, rediscall.Cleanup(ctx, func(context.Context) error { return errors.New("never") }), "never")

	tries = 0
	require.ErrorIs(t, rediscall.Cleanup(ctx, func(context.Context) error {
		tries++
		return redis.ErrClosed
	}), redis.ErrClosed)
	require.Equal(t, 1, tries, "a client that was closed does not recover")
}
