package clientip_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit/internal/clientip"
)

func behind(header, proxies string) func(*http.Request) (string, error) {
	return clientip.FromHeader(header, []netip.Prefix{netip.MustParsePrefix(proxies)})
}

func headerKey(header, peer string, lines ...string) (string, error) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.RemoteAddr = peer
	r.Header.Set("X-Forwarded-For", "198.51.100.66")
	for _, line := range lines {
		r.Header.Add(header, line)
	}
	return behind(header, "10.0.0.0/8")(r)
}

func TestFromHeader(t *testing.T) {
	t.Parallel()
	const proxy, visitor, visitor6 = "10.0.0.1", "192.0.2.1", "2001:db8::/64"
	key := redistest.Must[string](t)
	for _, test := range []struct {
		header string
		lines  []string
		want   string
	}{
		{"X-Real-IP", []string{visitor}, visitor},
		{"X-Real-IP", nil, proxy},
		{"X-Real-IP", []string{"nonsense"}, proxy},
		{"x-real-ip", []string{"192.0.2.66", "192.0.2.1, 10.0.0.2"}, visitor},
		{"CF-Connecting-IP", []string{"2001:db8::7"}, visitor6},
		{"CF-Connecting-IP", []string{"::ffff:192.0.2.1"}, visitor},
		{"CloudFront-Viewer-Address", []string{"192.0.2.1:46532"}, visitor},
		{"CloudFront-Viewer-Address", []string{"192.0.2.1"}, visitor},
		{"CloudFront-Viewer-Address", []string{"2001:db8:0:0:a3:b4:c5:d6:46532"}, visitor6},
		{"cloudfront-viewer-address", []string{"2001:db8::1:2:3:4:443"}, visitor6}, // With the port, it reads as another network.
		{"CloudFront-Viewer-Address", []string{"[2001:db8::7]:443"}, visitor6},
		{"CloudFront-Viewer-Address", []string{"::ffff:192.0.2.1:443"}, visitor},
		{"Forwarded", []string{"for=192.0.2.1;proto=https;by=192.0.2.66"}, visitor},
		{"forwarded", []string{`proto=https; For="[2001:db8::17]:4711"`}, visitor6},
		{"Forwarded", []string{`for="[2001:db8::17]:_port"`}, visitor6},
		{"Forwarded", []string{"for=192.0.2.66", `for="192.0.2.1:80", for=10.0.0.2`}, visitor},
		{"Forwarded", []string{`for=192.0.2.1;host="a\",for=192.0.2.66;b\\"`}, visitor},
		{"Forwarded", []string{"for=192.0.2.66, for=unknown, for=10.0.0.2"}, "10.0.0.2"},
		{"Forwarded", []string{"for=192.0.2.66, for=_hidden"}, proxy},
		{"Forwarded", []string{"for=192.0.2.66, proto=https"}, proxy},
		{"Forwarded", []string{"for=192.0.2.1;for=192.0.2.66"}, proxy},
	} {
		require.Equal(t, test.want, key(headerKey(test.header, proxy+":80", test.lines...)), "%v", test)
		require.Equal(t, "203.0.113.7", key(headerKey(test.header, "203.0.113.7:80", test.lines...)), "not from a proxy: %v", test)
	}
	for _, header := range []string{"", "X-Real-IP:", "X Real IP"} {
		_, err := headerKey(header, proxy)
		require.ErrorContains(t, err, "must be a name such as X-Real-IP")
	}
}

// Nothing that a client sends changes the meaning of what the proxy appends.
func FuzzForwarded(f *testing.F) {
	for _, sent := range []string{"", `for="`, `for=192.0.2.66;x="\`, `for=10.0.0.2,;=`} {
		f.Add(sent)
	}
	f.Fuzz(func(t *testing.T, sent string) {
		key := redistest.Must[string](t)
		require.NotEmpty(t, key(headerKey("Forwarded", "10.0.0.1:80", sent)))
		require.Equal(t, "192.0.2.1", key(headerKey("Forwarded", "10.0.0.1:80", sent+`, for="192.0.2.1:5"`)))
	})
}

func TestUnixPeer(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Skip(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, err := behind("X-Forwarded-For", r.FormValue("proxy"))(r)
		if err != nil {
			key = err.Error()
		}
		_, _ = io.WriteString(w, key)
	})}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()
	nginx := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", socket)
	}}
	for proxy, want := range map[string]string{"127.0.0.1/32": "192.0.2.1", "::1/128": "192.0.2.1", "10.0.0.0/8": "127.0.0.1"} {
		r := httptest.NewRequest(http.MethodGet, "http://app.test/?proxy="+proxy, nil)
		r.Header.Set("X-Forwarded-For", "192.0.2.1")
		require.Equal(t, want, redistest.Body(t, redistest.Must[*http.Response](t)(nginx.RoundTrip(r))), proxy)
	}

	overTCP := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{}), http.MethodGet, "/", nil)
	overTCP.RemoteAddr = "@"
	_, err = clientip.FromHeader("X-Forwarded-For", nil)(overTCP)
	require.ErrorContains(t, err, "no client address")
}

func TestIPv4ClientsInIPv6AddressesHaveTheirOwnKeys(t *testing.T) {
	t.Parallel()
	key := redistest.Must[string](t)
	for client, want := range map[string]string{
		"64:ff9b::192.0.2.1":                   "192.0.2.1",
		"64:ff9b::c000:202":                    "192.0.2.2",
		"::ffff:0:192.0.2.1":                   "192.0.2.1",
		"2001:0:4136:e378:8000:63bf:3fff:fdd2": "192.0.2.45",             // Teredo
		"2001:0:4136:e378:0:1234:3fff:fdd2":    "192.0.2.45",             // the same from another port
		"64:ff9b:1::192.0.2.1":                 "64:ff9b:1::c000:201",    // a local prefix of 96 bits
		"64:ff9b:1:c000:2:100::":               "64:ff9b:1:c000:2:100::", // a local prefix of 48 bits
		"64:ff9b:2::192.0.2.1":                 "64:ff9b:2::/64",
		"2002:c000:201:7::1":                   "2002:c000:201:7::/64", // 6to4
		"2001:db8::192.0.2.1":                  "2001:db8::/64",
		"::1":                                  "::/64",
	} {
		require.Equal(t, want, key(headerKey("X-Real-IP", "["+client+"]:80")), "as the peer")
		require.Equal(t, want, key(headerKey("X-Real-IP", "10.0.0.1:80", client)), "behind a proxy")
	}
	require.Equal(t, "10.0.0.1", key(headerKey("X-Real-IP", "[64:ff9b::10.0.0.1]:80", "192.0.2.1")), "translation makes nobody a proxy")
}
