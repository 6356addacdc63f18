package connect

import (
	"bufio"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The URL's first host is never resolved. The host that is dialed must lead to this machine.
const urlHost, nodeHost = "first.test", "localhost"

// A route is what an ingress does with a name in the handshake.
type route struct {
	names     []string // names in the certificate; without any, the handshake is refused
	untrusted bool     // whether the client does not know the certificate
	reply     string   // first line after the handshake; without one, the ingress hangs up
}

// An ingress is a TLS server whose routes can be changed.
type ingress struct {
	port       string
	roots      *x509.CertPool
	configs    atomic.Pointer[map[string]*tls.Config]
	routes     atomic.Pointer[map[string]route]
	handshakes atomic.Int32
}

func newIngress(t *testing.T, routes map[string]route) *ingress {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	in := &ingress{roots: x509.NewCertPool()}
	_, in.port, _ = net.SplitHostPort(listener.Addr().String())
	in.setRoutes(t, routes)
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		in.handshakes.Add(1)
		if config := (*in.configs.Load())[hello.ServerName]; config != nil {
			return config, nil
		}
		return nil, errors.New("unknown name")
	}}
	go func() {
		for {
			plain, err := listener.Accept()
			if err != nil {
				return
			}
			conn := tls.Server(plain, config)
			if conn.Handshake() == nil {
				_, _ = io.WriteString(conn, (*in.routes.Load())[conn.ConnectionState().ServerName].reply)
			}
			_ = conn.Close()
		}
	}()
	return in
}

func (in *ingress) setRoutes(t *testing.T, routes map[string]route) {
	configs := map[string]*tls.Config{}
	for name, r := range routes {
		if len(r.names) == 0 {
			continue
		}
		public, private, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: r.names}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		require.NoError(t, err)
		certificate, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		if !r.untrusted {
			in.roots.AddCert(certificate)
		}
		configs[name] = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	}
	in.configs.Store(&configs)
	in.routes.Store(&routes)
}

// greeter returns a function that connects to host with one dialer, and returns the first line or "failed".
func (in *ingress) greeter(t *testing.T, host string, skipVerify bool) func() string {
	dial := dialerForNodes(&tls.Config{ServerName: urlHost, RootCAs: in.roots, InsecureSkipVerify: skipVerify}, time.Minute)
	return func() string {
		conn, err := dial(t.Context(), "tcp4", net.JoinHostPort(host, in.port))
		if err != nil {
			return "failed"
		}
		defer conn.Close()
		line, err := bufio.NewReader(conn).ReadString('\n')
		if err != nil {
			return "failed"
		}
		return strings.TrimSpace(line)
	}
}

func TestNameInTheHandshake(t *testing.T) {
	t.Parallel()
	first, own, both := []string{urlHost}, []string{nodeHost}, []string{urlHost, nodeHost}
	const node, other = "+node\r\n", "+other\r\n" // the server that is dialed, and the URL's
	for _, tt := range []struct {
		name               string
		host               string
		skipVerify         bool
		forURL, forOwnName route
		want               string // results of two connections
		handshakes         int32
	}{
		{name: "one certificate with the URL's name", forURL: route{names: first, reply: node}, forOwnName: route{names: first, reply: node}, want: "+node +node", handshakes: 3},
		{name: "a certificate each", forURL: route{names: own, reply: node}, forOwnName: route{names: own, reply: node}, want: "+node +node", handshakes: 2},
		{name: "an ingress with a certificate each", forURL: route{names: first, reply: other}, forOwnName: route{names: own, reply: node}, want: "+node +node", handshakes: 2},
		{name: "an ingress with one certificate for all", forURL: route{names: both, reply: other}, forOwnName: route{names: both, reply: node}, want: "+node +node", handshakes: 2},
		{name: "an ingress and skip_verify", skipVerify: true, forURL: route{names: first, reply: other}, forOwnName: route{names: first, untrusted: true, reply: node}, want: "+node +node", handshakes: 2},
		{name: "a proxy that refuses other names", forURL: route{names: first, reply: node}, want: "+node +node", handshakes: 3},
		{name: "a proxy that refuses other names, and skip_verify", skipVerify: true, forURL: route{names: first, reply: node}, want: "+node +node", handshakes: 3},
		{name: "a proxy with an untrusted default", forURL: route{names: first, reply: node}, forOwnName: route{names: own, untrusted: true}, want: "+node +node", handshakes: 3},
		{name: "a proxy that hangs up on other names", forURL: route{names: both, reply: node}, forOwnName: route{names: both}, want: "failed +node", handshakes: 2},
		{name: "a proxy that sends other names to a web server", forURL: route{names: both, reply: node}, forOwnName: route{names: both, reply: "HTTP/1.1\r\n"}, want: "HTTP/1.1 +node", handshakes: 2},
		{name: "an IP address", host: "127.0.0.1", forURL: route{names: first, reply: node}, want: "+node +node", handshakes: 2},
		{name: "a stranger's certificate", forURL: route{names: []string{"stranger.test"}, reply: node}, forOwnName: route{names: []string{"stranger.test"}, reply: node}, want: "failed failed", handshakes: 6},
		{name: "an untrusted certificate", forURL: route{names: both, untrusted: true, reply: node}, forOwnName: route{names: both, untrusted: true, reply: node}, want: "failed failed", handshakes: 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := newIngress(t, map[string]route{urlHost: tt.forURL, nodeHost: tt.forOwnName})
			greet := in.greeter(t, cmp.Or(tt.host, nodeHost), tt.skipVerify)
			require.Equal(t, tt.want, greet()+" "+greet())
			require.Equal(t, tt.handshakes, in.handshakes.Load())
		})
	}
}

func TestServerThatIsDownBehindAnIngressIsNotReplacedByTheFirst(t *testing.T) {
	t.Parallel()
	both := []string{urlHost, nodeHost}
	first, node := route{names: both, reply: "+other\r\n"}, route{names: both, reply: "+node\r\n"}
	in := newIngress(t, map[string]route{urlHost: first, nodeHost: node})
	greet := in.greeter(t, nodeHost, false)
	require.Equal(t, "+node", greet())
	for _, down := range []route{{}, {names: both}} { // the ingress hangs up before or after the handshake
		in.setRoutes(t, map[string]route{urlHost: first, nodeHost: down})
		require.Equal(t, "failed failed", greet()+" "+greet())
	}
	in.setRoutes(t, map[string]route{urlHost: first, nodeHost: node})
	require.Equal(t, "+node", greet())
}

func TestFallbackOnTheNameOfTheURLEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var name ownName
		name.noteRefusal()
		time.Sleep(fallbackTime - time.Second)
		require.True(t, name.isRefused())
		time.Sleep(time.Second)
		require.False(t, name.isRefused())
	})

	in := newIngress(t, map[string]route{urlHost: {names: []string{urlHost}, reply: "+old\r\n"}})
	greet := in.greeter(t, nodeHost, false)
	require.Equal(t, "+old", greet())
	in.setRoutes(t, map[string]route{nodeHost: {names: []string{nodeHost}, reply: "+new\r\n"}})
	require.Equal(t, "failed +new", greet()+" "+greet(), "it also ends when the URL's name fails")
}
