package connect_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestConnectWithCredentials(t *testing.T) {
	t.Parallel()
	m := redistest.Mini(t).Mini
	m.RequireUserAuth("app", "p@ss")
	check := func(addr string) {
		mustConnect(t, "redis://app:p%40ss@"+addr)
		connectFails(t, "redis://app:hunter2@"+addr, addr, "WRONGPASS", "check the user name and the password")
		connectFails(t, addr, "NOAUTH", "check the user name and the password")
	}
	check(m.Addr())

	s, p := redistest.Own(t)
	admin := mustConnect(t, "unix://"+s.Options().Addr)
	connectFails(t, p.Addr+"/9999", "database number")
	require.NoError(t, admin.Do(t.Context(), "acl", "setuser", "app", "on", ">p@ss").Err()) // may run nothing
	require.NoError(t, admin.ConfigSet(t.Context(), "requirepass", "other").Err())
	check(p.Addr)
	connectFails(t, "redis://app:p%40ss@"+p.Addr+"/1", "select", "ACL")
}

func TestConnectToUnsuitableServer(t *testing.T) {
	t.Parallel()
	connectFails(t, serverOfVersion(t, "6.2.16", true), "6.2.16", "upgrade to Redis 7")
	connectFails(t, serverOfVersion(t, "5.0.14", false), "5.0.14", "upgrade to Redis 7")
	connectFails(t, ":hunter2@"+serverOfVersion(t, "", false), "AUTH")
	mustConnect(t, serverOfVersion(t, "10.0.0", true))
	mustConnect(t, serverOfVersion(t, "", false)) // a proxy
	connectFails(t, "unix://:hunter2@"+t.TempDir()+"/s", "that Redis is running")

	_, primary := redistest.Own(t)
	_, replica := redistest.Own(t, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1))
	connectFails(t, replica.Addr, "replica", "address of the primary")
}

func TestConnectToSilentServer(t *testing.T) {
	t.Parallel()
	p := redistest.Mini(t).Proxy(t)
	p.BlackHole(true)
	url := p.Addr() + "?context_timeout_enabled=false&read_timeout=-1"
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	_, err := redispatterns.Connect(ctx, url)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	t.Run("without a deadline", func(t *testing.T) {
		redistest.Slow(t)
		connectFails(t, url, "timed out", "firewall")
	})
}

func TestConnectWithTLS(t *testing.T) {
	t.Parallel()
	addr := redistest.Mini(t).TLSProxy(t).Addr()
	require.NoError(t, mustConnect(t, "rediss://"+addr+"?skip_verify=true").Ping(t.Context()).Err())
	connectFails(t, "rediss://"+addr, "certificate", "private CA")
	connectFails(t, "redis://"+addr, "rediss://")
}

func TestConnectThroughSentinel(t *testing.T) {
	t.Parallel()
	s, master := redistest.Own(t)
	addr := redistest.OneSentinel(t, master).Addr
	rdb := mustConnect(t, addr+"?master_name=mymaster").(*redis.Client)
	require.Equal(t, -1, rdb.Options().PipelinePoolSize)
	require.NoError(t, rdb.Set(t.Context(), "k", "v", 0).Err())
	require.Equal(t, "v", s.Client(t).Get(t.Context(), "k").Val())
	require.IsType(t, &redis.ClusterClient{}, mustConnect(t, addr+"?master_name=mymaster&route_randomly=true"))

	connectFails(t, addr, "is a Sentinel", "master_name")
	connectFails(t, addr+"?master_name=other&addr="+addr, "check master_name")
	connectFails(t, addr+"?master_name=mymaster&username=app&password=hunter2", "WRONGPASS", "is for Sentinel")
}

func TestConnectDespiteASilentSentinel(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	_, master := redistest.Own(t)
	silent := redistest.Mini(t).Proxy(t)
	silent.BlackHole(true)
	mustConnect(t, silent.Addr()+"?master_name=mymaster&addr="+redistest.OneSentinel(t, master).Addr)
}

func TestConnectToCluster(t *testing.T) {
	t.Parallel()
	addr := redistest.ThreeMasters(t).Addrs[0]
	silent := redistest.Mini(t).Proxy(t)
	silent.BlackHole(true)
	for _, url := range []string{addr, addr + "/0?max_conn_age=9s", addr + "?max_redirects=5", silent.Addr() + "?addr=" + addr} {
		rdb := mustConnect(t, url).(*redis.ClusterClient)
		require.Equal(t, -1, rdb.Options().PipelinePoolSize)
		var traced redistest.Counter
		rdb.OnNewNode(func(node *redis.Client) { node.AddHook(&traced) }) // as redisotel does
		for range 20 {
			require.NoError(t, rdb.Exists(t.Context(), redistest.ID()).Err())
		}
		require.GreaterOrEqual(t, traced.Trips(), 20)
	}
	connectFails(t, addr+"/1", "remove the database number")
	connectFails(t, addr+"/1?addr="+addr, "remove the database number")
}

func TestConnectToClusterUnderAnACL(t *testing.T) {
	t.Parallel()
	addr := redistest.OwnCluster(t, 1, time.Minute).Addrs[0]
	admin := redis.NewClient(&redis.Options{Addr: addr})
	defer admin.Close()
	require.NoError(t, admin.ACLSetUser(t.Context(), "app", "on", ">x").Err())
	connectFails(t, "app:x@"+addr, "slot map", "ACL")
	require.NoError(t, admin.ACLSetUser(t.Context(), "app", "+cluster|slots").Err())
	mustConnect(t, "app:x@"+addr)
}

// A Cluster in containers announces addresses that are useless outside.
func TestConnectToClusterThatAnnouncesAnotherAddress(t *testing.T) {
	t.Parallel()
	node := redistest.OwnCluster(t, 1, time.Minute).Addrs[0]
	admin := redis.NewClient(&redis.Options{Addr: node})
	defer admin.Close()
	gateway := redistest.Must[*redistest.Proxy](t)(redistest.StartProxy(node))
	defer gateway.Close()
	_, port, _ := strings.Cut(gateway.Addr(), ":")
	require.NoError(t, admin.ConfigSet(t.Context(), "cluster-announce-port", port).Err())
	redistest.Eventually(t, func() bool {
		return strings.Contains(admin.ClusterNodes(t.Context()).Val(), ":"+port+"@")
	}, "the node announces the gateway")
	require.NoError(t, mustConnect(t, node).Set(t.Context(), "k", "v", 0).Err())

	gateway.To("")
	connectFails(t, node, "announces masters that are all unreachable", gateway.Addr(), "cluster-announce-ip")
}

func TestConnectToDistantServer(t *testing.T) {
	t.Parallel()
	for _, latency := range []time.Duration{20 * time.Millisecond, 120 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(latency.String(), func(t *testing.T) {
			t.Parallel()
			if latency > 20*time.Millisecond {
				redistest.Slow(t)
			}
			s, _ := redistest.Own(t)
			p := s.Proxy(t)
			p.Delay(latency)
			require.NoError(t, mustConnect(t, p.Addr()).Ping(t.Context()).Err())
		})
	}
}
