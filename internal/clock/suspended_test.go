package clock

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// The machine was suspended for two hours. The old estimate would be two hours late.
func TestNowAfterSuspension(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	client, err := rediscall.NewClient(s.Client(t), time.Second)
	require.NoError(t, err)
	c := New(client)
	_, err = c.Now(context.Background(), "k")
	require.NoError(t, err)
	c.current.wall = c.current.wall.Add(-2 * time.Hour)

	s.Mini.SetError("LOADING")
	_, ok := c.Estimate()
	require.False(t, ok)
	_, err = c.Now(context.Background(), "k")
	require.ErrorContains(t, err, "LOADING")
	s.Mini.SetError("")
	now, err := c.Now(context.Background(), "k")
	require.NoError(t, err)
	require.WithinDuration(t, time.Now(), now, time.Second)
}
