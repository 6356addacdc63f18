package main

import (
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestCheckAndDispatch(t *testing.T) {
	_, good := redistest.Own(t, "--appendonly", "yes", "--lazyfree-lazy-expire", "yes")
	_, evicting := redistest.Own(t, "--maxmemory-policy", "volatile-lru")
	admin := redis.NewClient(&redis.Options{Addr: good.Addr})
	defer admin.Close()
	require.NoError(t, admin.ACLSetUser(t.Context(), "hosted", "on", ">x", "~*", "&*", "+@all", "-config", "-info").Err())
	_, scriptless := redistest.Own(t, "--appendonly", "yes", "--lazyfree-lazy-expire", "yes", "--rename-command", "EVAL", "other")
	hosted := "redis://hosted:x@" + good.Addr
	rejected := "redis://nobody:hunter2@" + good.Addr
	for _, tt := range []struct {
		env, args      string
		code           int
		stdout, stderr string
	}{
		{rejected, "check -url " + good.Addr, 0, "no findings", ""},
		{evicting.Addr, "check", 1, "\n  fix: move any cache ", ""},
		{hosted, "check", 1, "appendonly is unknown", ""},
		{hosted, "check -ignore-unknown", 0, "appendonly is unknown", ""},
		{evicting.Addr, "check -ignore-unknown", 1, "volatile-lru", ""},
		{scriptless.Addr, "check -ignore-unknown", 1, "unknown command", ""},
		{rejected, "check -ignore-unknown", 2, "", "WRONGPASS"},
		{rejected, "check", 2, "", "WRONGPASS"},
		{rejected, "check -h", 0, "", "-url URL"},
		{"", "check", 2, "", "-url or REDIS_URL"},
		{good.Addr, "check " + rejected, 2, "", "no other arguments"},
		{"", "check -uri=" + rejected, 2, "", "not defined"},
		{"", "", 2, "", "Usage"},
		{"", "help", 0, "check", ""},
		{"", rejected, 2, "", "not a command"},
	} {
		t.Setenv("REDIS_URL", tt.env)
		var stdout, stderr strings.Builder
		require.Equal(t, tt.code, dispatch(t.Context(), strings.Fields(tt.args), &stdout, &stderr), "%s: %s%s", tt.args, &stdout, &stderr)
		require.Contains(t, stdout.String(), tt.stdout)
		require.Contains(t, stderr.String(), tt.stderr)
		require.NotContains(t, stdout.String()+stderr.String(), "hunter2")
	}
}

func TestCheckEscapesReplies(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	s.Mini.Server().SetPreHook(func(peer *server.Peer, command string, _ ...string) bool {
		if command == "EVAL" {
			peer.WriteError("ERR \x1b[2Jforged")
		}
		return command == "EVAL"
	})
	got := call(t.Context(), "check", "-url", s.Mini.Addr())
	require.Contains(t, got.stdout, `ERR \x1b[2Jforged`)
	requireHarmless(t, got.stdout+got.stderr)
}
