package lock_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestLeaseOutlivesContextOfItsAcquisition(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		ctx, cancel := context.WithCancel(ctx)
		lease := must(t)(locks.Mutex("x").Lock(ctx))
		cancel()
		redistest.Sleep(time.Minute)
		require.True(t, lease.Held())
	})
}

func TestZeroLeaseIsLost(t *testing.T) {
	t.Parallel()
	for _, lease := range []*lock.Lease{nil, {}} {
		require.Empty(t, lease.Name()+lease.Token()+lease.ID())
		require.False(t, lease.Held())
		require.Zero(t, lease.Deadline())
		require.ErrorIs(t, context.Cause(lease.Context(ctx)), lock.ErrLost)
		require.ErrorIs(t, lease.Extend(ctx, time.Second), lock.ErrLost)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		_, err := lease.Fence(ctx)
		require.ErrorIs(t, err, lock.ErrLost)
		require.NotEmpty(t, lease.String())
		require.NotPanics(t, func() { lease.LogValue() })
	}
}

func TestTokenIsNotPrinted(t *testing.T) {
	t.Parallel()
	m := newLocker(t, redistest.Mini(t).Client(t), nil).Mutex("x")
	lease := mustLock(t, m)
	var logged bytes.Buffer
	slog.New(slog.NewJSONHandler(&logged, nil)).Info("acquired", "lease", lease)
	require.Contains(t, logged.String(), fmt.Sprintf(`"lease":{"name":"x","id":%q}`, lease.ID()))
	inJSON, err := json.Marshal([]any{lease})
	require.NoError(t, err)
	_, refused := m.TryLock(ctx)
	status, err := m.Status(ctx)
	require.NoError(t, err)
	for _, text := range []string{
		logged.String(), string(inJSON), fmt.Sprintf("%+v %+v", refused, status),
		fmt.Sprint(lease), fmt.Sprintf("%v %+v %#v %s %q", lease, lease, lease, lease, lease),
		fmt.Sprintf("%+v %#v", struct{ L *lock.Lease }{lease}, struct{ L *lock.Lease }{lease}),
		fmt.Sprintf("%+v %#v", *lease, *lease),
	} {
		require.NotContains(t, text, lease.Token())
	}
	require.Equal(t, fmt.Sprintf("lease %s of %q", lease.ID(), "x"), lease.String())
}
