package clientip_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit/internal/clientip"
)

const forwardedFor = "X-Forwarded-For"

func requestFrom(peer, header, text string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.RemoteAddr = peer
	r.Header.Set(header, text)
	return r
}

func TestWhichPeersCauseAWarning(t *testing.T) {
	const visitor = "203.0.113.7"
	for _, test := range []struct {
		peer, header, text string
		key, warnsOf       string
	}{
		{"10.0.0.1:80", forwardedFor, visitor, "10.0.0.1", "10.0.0.1"},
		{"172.16.0.1:80", "X-Real-Ip", visitor, "172.16.0.1", "172.16.0.1"},
		{"127.0.0.1:80", "Forwarded", "for=" + visitor + ";by=127.0.0.1", "127.0.0.1", "127.0.0.1"},
		{"169.254.1.1:80", forwardedFor, visitor, "169.254.1.1", "169.254.1.1"},
		{"100.64.0.0:80", forwardedFor, visitor, "100.64.0.0", "100.64.0.0"},
		{"100.127.255.255:80", forwardedFor, "unknown", "100.127.255.255", "100.127.255.255"},
		{"[::1]:80", forwardedFor, "2001:db8::1", "::/64", "::1"},
		{"[fd00::1]:80", forwardedFor, "fd00::12", "fd00::/64", "fd00::1"},
		{"[fe80::1%eth0]:80", forwardedFor, visitor, "fe80::/64", "fe80::1"},
		{"[::ffff:10.0.0.1]:80", forwardedFor, visitor, "10.0.0.1", "10.0.0.1"},
		{"10.0.0.1:80", forwardedFor, "10.0.0.12, 110.0.0.1", "10.0.0.1", "10.0.0.1"},
		{"@", forwardedFor, visitor, "127.0.0.1", "127.0.0.1"},

		// The peer is public or trusted, or sends no header.
		{"198.51.100.1:80", forwardedFor, visitor, "198.51.100.1", ""},
		{"100.128.0.0:80", forwardedFor, visitor, "100.128.0.0", ""},
		{"[2001:db8::1]:80", forwardedFor, visitor, "2001:db8::/64", ""},
		{"192.168.0.1:80", forwardedFor, visitor + ", 10.0.0.1", "10.0.0.1", ""},
		{"10.0.0.1:80", forwardedFor, "", "10.0.0.1", ""},

		// The header names the peer.
		{"10.0.0.1", forwardedFor, "10.0.0.1", "10.0.0.1", ""},
		{"10.0.0.1", forwardedFor, "10.0.0.1, unknown, 10.0.0.2", "10.0.0.1", ""},
		{"10.0.0.1:80", forwardedFor, "[::ffff:a00:1]:4711", "10.0.0.1", ""},
		{"[::ffff:10.0.0.1]:80", forwardedFor, "10.0.0.1:4711", "10.0.0.1", ""},
		{"[fd00::a]:80", forwardedFor, "FD00:0:0:0:0:0:0:A", "fd00::/64", ""},
		{"[fe80::1%eth0]:80", forwardedFor, "fe80::1%2", "fe80::/64", ""},
		{"[fd00::a]:80", "Forwarded", `for="[fd00::a]:4711";proto=https, for=10.0.0.2`, "fd00::/64", ""},
		{"[fd00::a]:80", "Cloudfront-Viewer-Address", "fd00::a:443", "fd00::/64", ""},
	} {
		t.Run(test.peer+" "+test.text, func(t *testing.T) {
			clientip.ForgetWarning()
			logged := redistest.CaptureLog(t)
			key, err := behind(test.header, "192.168.0.0/16")(requestFrom(test.peer, test.header, test.text))
			require.NoError(t, err)
			require.Equal(t, test.key, key)
			if test.warnsOf == "" {
				require.Empty(t, logged.Lines())
				return
			}
			require.Len(t, logged.Lines(), 1)
			line := logged.Lines()[0]
			require.Contains(t, line, "level=WARN")
			require.Contains(t, line, `pass its network to ClientIP or HeaderIP" peer=`+test.warnsOf+" header="+test.header)
			require.NotContains(t, line, test.text)
		})
	}
}

func TestOneWarningForEachProcess(t *testing.T) {
	clientip.ForgetWarning()
	logged := redistest.CaptureLog(t)
	send := func(peer string) {
		if _, err := clientip.FromHeader(forwardedFor, nil)(requestFrom(peer, forwardedFor, "10.0.0.9")); err != nil {
			t.Error(err)
		}
	}
	send("198.51.100.1:80")
	send("10.0.0.9:80")
	require.Empty(t, logged.Lines())

	var wg sync.WaitGroup
	for _, peer := range []string{"10.0.0.1:80", "10.0.0.1:80", "10.0.0.2:80", "[::1]:80"} {
		wg.Go(func() { send(peer) })
	}
	wg.Wait()
	require.Len(t, logged.Lines(), 1, "the earlier requests have not used up the warning")
}

// The address in the warning is the one to trust, also for a peer that has none.
func TestFollowingTheWarningOnAUnixSocket(t *testing.T) {
	logged := redistest.CaptureLog(t)
	r := requestFrom("", forwardedFor, "203.0.113.7")
	r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.UnixAddr{Net: "unix", Name: "app.sock"}))
	keyBehind := func(proxies ...netip.Prefix) string {
		clientip.ForgetWarning()
		return redistest.Must[string](t)(clientip.FromHeader(forwardedFor, proxies)(r))
	}
	require.Equal(t, "127.0.0.1", keyBehind())
	require.Equal(t, "203.0.113.7", keyBehind(netip.MustParsePrefix("127.0.0.1/32")))
	require.Len(t, logged.Lines(), 1)
	require.Contains(t, logged.Lines()[0], "peer=127.0.0.1 ")
}
