package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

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

func TestCheckServerSettings(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	ctx, rdb := t.Context(), mustConnect(t, p.Addr)
	requireFindings(t, rdb)
	requireFindings(t, mustConnect(t, p.Addr+"?protocol=2"))
	require.Equal(t, "0", s.Client(t).InfoMap(ctx).Item("Persistence", "rdb_changes_since_last_save"), "Check has written")

	require.NoError(t, rdb.Do(ctx, "config", "set", "maxmemory-policy", "volatile-lru", "appendonly", "no",
		"lazyfree-lazy-expire", "no", "timeout", 20).Err())
	wrong := []string{"volatile-lru.* => .*SET maxmemory-policy noeviction", "=> .*SET appendonly yes", "=> .*SET lazyfree-lazy-expire yes"}
	requireFindings(t, rdb, wrong...)
	requireFindings(t, mustConnect(t, "rediss://"+s.TLSProxy(t).Addr()+"?skip_verify=true"), append(wrong, "after 20s.* => .*ConnMaxIdleTime")...)
}

func TestCheckUnderACLs(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	unknown := []string{"maxmemory-policy is unknown", "appendonly is unknown", "lazyfree-lazy-expire is unknown"}
	for _, tt := range []struct{ rules, want []string }{
		{[]string{"-config"}, unknown[2:]},
		{[]string{"-time"}, []string{`TIME.* => .*\+time`}},
		{[]string{"-publish"}, []string{`PUBLISH.* => .*\+publish`}},
		{[]string{"resetchannels"}, []string{"PUBLISH"}},
		{[]string{"resetkeys"}, nil},
		{[]string{"-eval"}, []string{"refuses Lua scripts"}},
		{[]string{"-evalsha"}, []string{"refuses Lua scripts"}},
		{[]string{"-@all", "+eval", "+evalsha", "+time", "+publish", "resetchannels", "&lock:~wakeups:*"}, unknown},
	} {
		user := redistest.ID()
		rules := append([]string{"on", ">x", "~*", "&*", "+@all"}, tt.rules...)
		require.NoError(t, s.Client(t).ACLSetUser(t.Context(), user, rules...).Err())
		requireFindings(t, mustConnect(t, user+":x@"+p.Addr), tt.want...)
	}
}

func TestCheckClientSettings(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	defaults := []string{"=> set ContextTimeoutEnabled", "=> set DialerRetries", "=> set PipelinePoolSize", "=> set ConnMaxIdleTime"}
	requireFindings(t, s.Client(t), defaults...)
	requireFindings(t, struct{ *redis.Client }{s.Client(t)}, defaults...)
	requireFindings(t, struct{ redispatterns.Client }{s.Client(t)}, "settings of the client are unknown")
	requireFindings(t, mustConnect(t, p.Addr+"?conn_max_lifetime=1h"))
	requireFindings(t, tunedClient(t, p.Addr, -2), "ReadTimeout")

	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": p.Addr}})
	defer ring.Close()
	requireFindings(t, ring, append([]string{"Ring.*two holders"}, defaults...)...)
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

func TestCheckKindOfServer(t *testing.T) {
	t.Parallel()
	requireFindings(t, tunedClient(t, serverOfVersion(t, "6.2.16", true), 0), "version 6.2.16", "unknown", "unknown", "unknown")
	requireFindings(t, tunedClient(t, serverOfVersion(t, "", false), 0), "version.*unknown", "unknown", "unknown", "unknown")

	_, primary := redistest.Own(t, append(wellConfigured, "--repl-diskless-sync-delay", "600")...)
	_, replica := redistest.Own(t, append(wellConfigured, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1))...)
	requireFindings(t, tunedClient(t, replica.Addr, 0), "is a replica")
	sentinel := redistest.OneSentinel(t, primary).Addr
	requireFindings(t, tunedClient(t, sentinel, 0), "is a Sentinel")
	requireFindings(t, mustConnect(t, sentinel+"?master_name=mymaster"))
}

func TestCheckCoversEveryMaster(t *testing.T) {
	t.Parallel()
	ctx, cluster := t.Context(), redistest.OwnCluster(t, 2, time.Minute)
	for _, addr := range cluster.Addrs {
		require.NoError(t, tunedClient(t, addr, 0).Do(ctx, "config", "set", "appendonly", "yes", "lazyfree-lazy-expire", "yes").Err())
	}

	rdb, last := mustConnect(t, cluster.Addrs[0]), tunedClient(t, cluster.Addrs[1], 0)
	requireFindings(t, rdb)
	requireFindings(t, last, "plain client.* => .*NewClusterClient")
	requireFindings(t, mustConnect(t, cluster.Addrs[0]+"?route_randomly=true"), "replicas.* => .*RouteRandomly")
	require.NoError(t, last.ConfigSet(ctx, "maxmemory-policy", "allkeys-lru").Err())
	requireFindings(t, rdb, "^"+cluster.Addrs[1]+": maxmemory-policy")

	cluster.Nodes[0].Kill()
	findings, err := redispatterns.Check(ctx, rdb)
	require.ErrorContains(t, err, cluster.Addrs[0])
	require.Len(t, findings, 1)

	require.NoError(t, last.ClusterResetHard(ctx).Err()) // a node without slots
	requireFindings(t, last, "plain client", "maxmemory-policy")
}

func TestCheckFails(t *testing.T) {
	t.Parallel()
	_, err := redispatterns.Check(t.Context(), nil)
	require.EqualError(t, err, "redispatterns: check: the client is nil")
	s := redistest.Mini(t)
	s.Mini.RequireAuth("x")
	_, err = redispatterns.Check(t.Context(), s.Client(t))
	require.ErrorContains(t, err, "NOAUTH")

	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		rdb, began := s.Client(t), time.Now()
		rdb.AddHook(redistest.Around(func([]redis.Cmder, func() error) error { <-t.Context().Done(); return redis.ErrClosed }))
		_, err := redispatterns.Check(t.Context(), rdb)
		require.EqualError(t, err, "redispatterns: check: no reply from Redis within 5s")
		require.Less(t, time.Since(began), 6*time.Second)
	})
}
