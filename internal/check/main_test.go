package check_test

import (
	"strings"
	"testing"
	"time"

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

// serverOfVersion returns the address of a server that tells its version by HELLO or only by INFO.
func serverOfVersion(t *testing.T, version string, hasHello bool) string {
	m := redistest.Mini(t).Mini
	m.Server().SetPreHook(func(peer *server.Peer, command string, args ...string) bool {
		switch {
		case command == "HELLO" && !hasHello:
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

var wellConfigured = []string{"--appendonly", "yes", "--lazyfree-lazy-expire", "yes"}

// requireFindings checks that there is one finding for each pattern, in order.
func requireFindings(t *testing.T, client redispatterns.Client, patterns ...string) {
	t.Helper()
	findings, err := redispatterns.Check(t.Context(), client)
	require.NoError(t, err)
	require.Len(t, findings, len(patterns))
	for i, finding := range findings {
		require.Regexp(t, patterns[i], finding.Problem+" => "+finding.Fix)
	}
}

// tunedClient returns a plain client with the settings of Connect, for servers that Connect would not give one for.
func tunedClient(t *testing.T, addr string, readTimeout time.Duration) *redis.Client {
	rdb := redis.NewClient(&redis.Options{
		Addr: addr, ReadTimeout: readTimeout, ContextTimeoutEnabled: true, DialerRetries: 1, PipelinePoolSize: -1,
		ConnMaxIdleTime: time.Minute,
	})
	t.Cleanup(func() { _ = rdb.Close() })
	return rdb
}
