package rediscall_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestSecretReachesOnlyRedis(t *testing.T) {
	t.Parallel()
	rdb := redistest.Mini(t).Client(t)
	cmd := rdb.Set(t.Context(), "k", rediscall.Secret("hunter2"), 0)
	require.Equal(t, "hunter2", rdb.Get(t.Context(), "k").Val())
	asJSON, err := json.Marshal(cmd.Args())
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprintf("%s %s %+v %#[3]v %[3]q", cmd, asJSON, cmd.Args()), "hunter2")
}
