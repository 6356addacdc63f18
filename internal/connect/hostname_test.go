package connect_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/connect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// firstHost stands for the first host of a URL. All servers are dialed at 127.0.0.1.
const firstHost = "first.test"

func proxyTo(t *testing.T, addr string) *redistest.Proxy {
	p := redistest.Must[*redistest.Proxy](t)(redistest.StartProxy(addr))
	t.Cleanup(p.Close)
	return p
}

// requireEitherName connects through first, which announces primary, and writes to primary.
func requireEitherName(t *testing.T, first, primary *redistest.Proxy, query string) {
	t.Helper()
	for _, tt := range []struct {
		name              string
		trusted, accepted bool
	}{
		{firstHost, true, true},
		{"127.0.0.1", true, true},
		{"stranger.test", true, false},
		{"127.0.0.1", false, false},
	} {
		roots := x509.NewCertPool()
		roots.AddCert(first.UseTLS(t, firstHost))
		if certificate := primary.UseTLS(t, tt.name); tt.trusted {
			roots.AddCert(certificate)
		}
		rdb, err := connect.OpenWithTLS(t.Context(), "rediss://"+first.Addr()+query, func(c *tls.Config) {
			c.RootCAs, c.ServerName = roots, firstHost
		})
		if err == nil { // On a slow machine, Connect has no time to try the announced primary.
			err = errors.Join(rdb.Set(t.Context(), "k", "v", 0).Err(), rdb.Close())
		}
		if tt.accepted {
			require.NoError(t, err, tt)
		} else {
			require.ErrorContains(t, err, "failed to verify certificate", tt)
		}
	}
}

func TestCertificatesOfSentinelAndPrimary(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	primary := s.Proxy(t)
	sentinel := proxyTo(t, redistest.OneSentinel(t, &redistest.Process{Addr: primary.Addr()}).Addr)
	requireEitherName(t, sentinel, primary, "?master_name=mymaster&dial_timeout=10s")
}

func TestCertificatesOfClusterNodes(t *testing.T) {
	t.Parallel()
	node := redistest.OwnCluster(t, 1, time.Minute).Addrs[0]
	admin := redis.NewClient(&redis.Options{Addr: node})
	defer admin.Close()
	seed, primary := proxyTo(t, node), proxyTo(t, node)
	_, port, _ := strings.Cut(primary.Addr(), ":")
	require.NoError(t, admin.ConfigSet(t.Context(), "cluster-announce-port", port).Err())
	redistest.Eventually(t, func() bool {
		return strings.Contains(admin.ClusterNodes(t.Context()).Val(), ":"+port+"@")
	}, "the node announces the proxy")
	requireEitherName(t, seed, primary, "") // a Cluster that Connect discovers
	requireEitherName(t, seed, primary, "?addr="+seed.Addr())
}

func TestDialerRemembersTheNameOfAnAddress(t *testing.T) {
	t.Parallel()
	p, roots := redistest.Mini(t).Proxy(t), x509.NewCertPool()
	var handshakes atomic.Int32
	dial := connect.DialerForEitherName(&tls.Config{ServerName: firstHost, RootCAs: roots, ClientSessionCache: countLookups{&handshakes}}, 0)
	for _, name := range []string{"127.0.0.1", firstHost} { // the certificate is replaced
		roots.AddCert(p.UseTLS(t, name))
		for _, want := range []int32{2, 1} {
			conn, err := dial(t.Context(), "tcp", p.Addr())
			require.NoError(t, err)
			require.NoError(t, conn.Close())
			require.Equal(t, want, handshakes.Swap(0))
		}
	}
}

// countLookups is an empty session cache. crypto/tls consults it once for each handshake.
type countLookups struct{ n *atomic.Int32 }

func (countLookups) Put(string, *tls.ClientSessionState) {}

func (c countLookups) Get(string) (*tls.ClientSessionState, bool) {
	c.n.Add(1)
	return nil, false
}

func TestDialerKeepsTheOptionsOfTheURL(t *testing.T) {
	t.Parallel()
	require.Nil(t, connect.DialerForEitherName(nil, 0))
	require.Nil(t, connect.DialerForEitherName(&tls.Config{ServerName: firstHost, InsecureSkipVerify: true}, 0), "skip_verify")
	require.Nil(t, connect.DialerForEitherName(&tls.Config{}, 0), "tls_verify_node_host")

	silent := redistest.Must[net.Listener](t)(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	dial, began := connect.DialerForEitherName(&tls.Config{ServerName: firstHost}, time.Millisecond), time.Now()
	_, err := dial(t.Context(), "tcp", silent.Addr().String())
	timeout, ok := errors.AsType[net.Error](err)
	require.True(t, ok && timeout.Timeout(), err)
	require.Less(t, time.Since(began), 4*time.Second, "the default is five seconds")
}

func TestSentinelAnnouncesAHostName(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	primary := s.Proxy(t)
	process := redistest.OneSentinel(t, &redistest.Process{Addr: primary.Addr()})
	admin := redis.NewClient(&redis.Options{Addr: process.Addr})
	defer admin.Close()
	_, port, _ := strings.Cut(primary.Addr(), ":")
	for _, command := range [][]any{
		{"sentinel", "config", "set", "resolve-hostnames", "yes"},
		{"sentinel", "config", "set", "announce-hostnames", "yes"},
		{"sentinel", "monitor", "named", "localhost", port, 1},
	} {
		require.NoError(t, admin.Do(t.Context(), command...).Err())
	}
	sentinel := proxyTo(t, process.Addr)
	for _, name := range []string{"localhost", firstHost} {
		roots := x509.NewCertPool()
		roots.AddCert(sentinel.UseTLS(t, firstHost))
		roots.AddCert(primary.UseTLS(t, name))
		rdb, err := connect.OpenWithTLS(t.Context(), "rediss://"+sentinel.Addr()+"?master_name=named&dial_timeout=10s", func(c *tls.Config) {
			c.RootCAs, c.ServerName = roots, firstHost
		})
		require.NoError(t, err, name)
		require.NoError(t, errors.Join(rdb.Set(t.Context(), "k", "v", 0).Err(), rdb.Close()), name)
	}
}
