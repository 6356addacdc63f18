package rediscall_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestErrorReplies(t *testing.T) {
	t.Parallel()
	const oldScript = "ERR Error running script (call to f_0a): @user_script:9: "
	for _, tt := range []struct {
		reply, says string
		unknown     bool
	}{
		{"upstream failure", "behind the proxy", true},
		{"ERR Connection timed out", "behind the proxy", true},
		{"TIMEOUT backend", "behind the proxy", true},
		{"no upstream host", "no upstream host", false},
		{"NOPERM User timeout has no permissions to access the 'timeout' key", "NOPERM", false},
		{"ERR user_script:1: attempt to compare 'timeout'", "user_script", false},
		{"ERR unknown command 'evalsha', with args beginning with: 'hunter2' 'timeout'", "unknown command 'evalsha'", false},
		{"MOVED 1 127.0.0.1:7001", "use redispatterns.Connect", false},
		{oldScript + "Wrong number of args calling Redis command From Lua script", "upgrade to Redis 7", false},
		{oldScript + "ERR syntax error", "upgrade to Redis 7", false},
		{"ERR wrong number of arguments for 'pexpire' command", "upgrade to Redis 7", false},
	} {
		reply := errorOf(t, tt.reply)
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			rdb, began := s.Client(t), time.Now()
			rdb.AddHook(redistest.WrapErrors)
			rdb.AddHook(redistest.Around(func([]redis.Cmder, func() error) error { return reply }))
			_, err := count.NoRetry().Int(t.Context(), client(t, rdb), script.Keys{"k"})
			require.ErrorContains(t, err, tt.says)
			require.NotContains(t, err.Error(), "hunter2")
			require.Equal(t, tt.unknown, rediscall.MayHaveExecuted(err), tt.reply)
			require.Equal(t, !tt.unknown, rediscall.IsServerError(err), tt.reply)
			require.Less(t, time.Since(began), 500*time.Millisecond, tt.reply)
		})
	}
}

func TestSentinelThatDoesNotKnowTheMaster(t *testing.T) {
	t.Parallel()
	_, master := redistest.Own(t)
	rdb := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "other", SentinelAddrs: []string{redistest.OneSentinel(t, master).Addr}, DialerRetries: 1,
	})
	defer rdb.Close()
	c, ctx := client(t, rdb), t.Context()
	cmd := redis.NewStringCmd(ctx, "get", "k")
	for _, err := range []error{c.Process(ctx, cmd), c.Pipelined(ctx, cmd), cmd.Err()} {
		require.ErrorContains(t, err, "name of the master")
		require.NotErrorIs(t, err, redis.Nil)
		require.True(t, rediscall.IsUnsent(err))
	}
}
