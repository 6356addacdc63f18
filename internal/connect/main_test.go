package connect_test

import (
	"context"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m) }

func mustConnect(t *testing.T, url string) redis.UniversalClient {
	t.Helper()
	rdb, err := redispatterns.Connect(t.Context(), url)
	require.NoError(t, err, url)
	t.Cleanup(func() { _ = rdb.Close() })
	return rdb
}

// connectFails checks that the error has all the words, and no part of the password "hunter2".
func connectFails(t *testing.T, url string, words ...string) {
	t.Helper()
	rdb, err := redispatterns.Connect(t.Context(), url)
	require.True(t, rdb == nil, url)
	for _, word := range words {
		require.ErrorContains(t, err, word, url)
	}
	require.NotContains(t, err.Error(), "hunter")
	require.NotErrorIs(t, err, context.DeadlineExceeded)
	redistest.OneLine(t, err)
}

// serverOfVersion returns the address of a server that tells its version by HELLO or only by INFO.
func serverOfVersion(t *testing.T, version string, hasHello bool) string {
	m := redistest.Mini(t).Mini
	m.Server().SetPreHook(func(peer *server.Peer, command string, args ...string) bool {
		switch {
		case command == "HELLO" && !hasHello, command == "AUTH":
			peer.WriteError("ERR unknown command `" + command + "`, with args beginning with: " + strings.Join(args, " "))
		case command == "HELLO":
			peer.WriteStrings([]string{"version", version, "mode", "standalone", "role", "master"})
		case command == "INFO":
			peer.WriteBulk("# Server\r\nredis_version:" + version + "\r\n")
		default:
			return false
		}
		return true
	})
	return m.Addr()
}
