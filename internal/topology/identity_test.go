package topology_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/topology"
)

func TestMain(m *testing.M) { redistest.Main(m) }

// hidden is a wrapper that hides the options of its client.
type hidden struct{ topology.Client }

// replicaThatRefuses returns a replica that replies to the given commands with the given errors. The
// function returns the commands that it has received since the last call.
func replicaThatRefuses(t *testing.T, refusals map[string]string) (*redistest.Server, func() []string) {
	s := redistest.Mini(t)
	var mu sync.Mutex
	var received []string
	s.Mini.Server().SetPreHook(func(peer *server.Peer, name string, args ...string) bool {
		command := strings.Join(append([]string{name}, args...), " ")
		mu.Lock()
		received = append(received, command)
		mu.Unlock()
		switch {
		case refusals[command] != "":
			peer.WriteError(refusals[command])
		case name == "HELLO":
			peer.WriteStrings([]string{"version", "7.0.0", "mode", "standalone", "role", "replica"})
		case name == "INFO":
			peer.WriteBulk("# Server\r\nredis_version:7.0.0\r\nredis_mode:standalone\r\nrole:slave\r\n")
		default:
			return false
		}
		return true
	})
	return s, func() []string {
		mu.Lock()
		defer mu.Unlock()
		commands := received
		received = nil
		return commands
	}
}

func TestIdentifyKeepsTheProtocol(t *testing.T) {
	t.Parallel()
	const unknown = "ERR unknown command"
	replica := topology.Identity{Version: "7.0.0", Mode: topology.ModeStandalone, Replica: true}
	for name, tt := range map[string]struct {
		protocol int
		wrapped  bool
		refusals map[string]string
		commands []string
		want     topology.Identity
	}{
		"RESP3":     {commands: []string{"HELLO 3"}, want: replica},
		"RESP2":     {protocol: 2, commands: []string{"HELLO 2"}, want: replica},
		"a wrapper": {wrapped: true, commands: []string{"PING", "INFO"}, want: replica},
		"no RESP3": {
			refusals: map[string]string{"HELLO 3": "NOPROTO unsupported protocol version"},
			commands: []string{"HELLO 3", "HELLO 2"}, want: replica,
		},
		"no HELLO": {
			refusals: map[string]string{"HELLO 3": unknown},
			commands: []string{"HELLO 3", "PING", "INFO"}, want: replica,
		},
		"no HELLO, PING or INFO": {
			refusals: map[string]string{"HELLO 3": unknown, "PING": "NOPERM no permissions to run the 'ping' command", "INFO": unknown},
			commands: []string{"HELLO 3", "PING", "INFO"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, received := replicaThatRefuses(t, tt.refusals)
			var c topology.Client = s.Client(t, func(o *redis.Options) { o.Protocol = tt.protocol })
			if tt.wrapped {
				c = hidden{c}
			}
			require.NoError(t, c.Process(t.Context(), redis.NewCmd(t.Context(), "echo", "the handshake is over")))
			received()

			identity, err := topology.Identify(t.Context(), c)
			require.NoError(t, err)
			require.Equal(t, tt.want, identity)
			require.Equal(t, tt.commands, received())

			isReplica, err := topology.IsReplica(t.Context(), c, c)
			require.NoError(t, err)
			require.Equal(t, tt.commands[len(tt.commands)-1] != "INFO", isReplica, "only HELLO tells")
			require.Subset(t, tt.commands, received())
		})
	}
}

func TestIdentifyReportsAMissingPassword(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	s.Mini.RequireAuth("secret")
	for _, c := range []topology.Client{s.Client(t), hidden{s.Client(t)}} {
		_, err := topology.Identify(t.Context(), c)
		require.ErrorContains(t, err, "NOAUTH")
	}
}

func TestTooOld(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]bool{"6.2.16": true, "7.0.0": false, "10.0.0": false, "": false, "df-v1.2": false} {
		require.Equal(t, want, topology.Identity{Version: version}.TooOld(), version)
	}
}

func TestProbesNeedNoPermission(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	ctx, admin := t.Context(), s.Client(t)
	require.NoError(t, admin.ACLSetUser(ctx, "app", "on", ">x", "+client").Err())
	c := s.Client(t, func(o *redis.Options) { o.Username, o.Password = "app", "x" })

	require.NoError(t, c.Do(ctx, topology.Hello(c)...).Err())
	require.ErrorContains(t, c.Do(ctx, topology.NoOp()...).Err(), "wrong number of arguments")
	require.Empty(t, redistest.Must[[]*redis.ACLLogEntry](t)(admin.ACLLog(ctx, 10).Result()))
}
