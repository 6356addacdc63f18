package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// fallbackTime is how long an address that has refused its own name is sent the URL's. The time is limited
// because an ingress also refuses a name while that server is down.
const fallbackTime = time.Minute

// dialerForNodes returns a dialer for the servers of a Sentinel or Cluster URL. It returns nil, which
// selects go-redis's own dialer, if config has no fixed name.
//
// go-redis names the first host of the URL in every TLS handshake (SNI). An ingress that routes by that name
// then leads to the first server, whichever was dialed, and no certificate shows the mistake. So this dialer
// sends the host name that it dials. It falls back on the URL's for a server that refuses its own name,
// such as one whose certificate has only the URL's. An IP address cannot be sent as a name.
func dialerForNodes(config *tls.Config, timeout time.Duration) dialer {
	if config == nil || config.ServerName == "" {
		return nil
	}
	timeout = cmp.Or(timeout, 5*time.Second) // the default of go-redis
	sendFirstHost := dialerForEitherName(config, timeout)
	if sendFirstHost == nil {
		sendFirstHost = redis.NewDialer(&redis.Options{TLSConfig: config, DialTimeout: timeout})
	}
	perHost := config.Clone()
	perHost.ServerName = "" // crypto/tls then sends the dialed host
	sendOwnHost := redis.NewDialer(&redis.Options{TLSConfig: perHost, DialTimeout: timeout})

	var names topology.PerServer[ownName]
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(addr)
		if _, err := netip.ParseAddr(host); err == nil || host == config.ServerName {
			return sendFirstHost(ctx, network, addr)
		}
		name := names.At(addr)
		if name.isRefused() {
			conn, err := sendFirstHost(ctx, network, addr)
			if err != nil {
				name.refusedAt.Store(nil)
			}
			return conn, err
		}
		conn, err := sendOwnHost(ctx, network, addr)
		if secure, ok := conn.(*tls.Conn); ok && !name.hasReplied.Load() {
			return &trialConn{Conn: secure, name: name}, nil
		}
		// If the name has worked, a failure means that its server is down. The URL's name would reach another.
		if !errors.As(err, new(x509.HostnameError)) && (name.hasReplied.Load() || !isRefusal(err)) {
			return conn, err
		}
		conn, fallbackErr := sendFirstHost(ctx, network, addr)
		if fallbackErr != nil {
			return nil, fallbackErr
		}
		name.noteRefusal()
		return conn, nil
	}
}

// An ownName records how an address responds to its own host name.
type ownName struct {
	hasReplied atomic.Bool               // whether Redis has ever replied under that name
	refusedAt  atomic.Pointer[time.Time] // when the name was last refused; nil if there is no fallback
}

func (n *ownName) noteRefusal() { n.refusedAt.Store(new(time.Now())) }

func (n *ownName) isRefused() bool {
	at := n.refusedAt.Load()
	return at != nil && time.Since(*at) < fallbackTime
}

// isRefusal reports whether err may be a response to the name in the handshake. A timeout, a cancellation
// and a failure to connect are not.
func isRefusal(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return false
	}
	return err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, net.ErrClosed)
}

// A trialConn notes whether its first reply comes from Redis. An ingress with a wildcard certificate completes the
// handshake for a name that it does not know, and then hangs up or answers in HTTP.
type trialConn struct {
	*tls.Conn
	name *ownName
}

// respTypes has the bytes with which a reply of Redis can begin.
const respTypes = "+-:$*%>_#,(!=~|"

func (c *trialConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	switch {
	case c.name.hasReplied.Load():
	case n > 0 && strings.IndexByte(respTypes, p[0]) >= 0:
		c.name.hasReplied.Store(true)
		c.name.refusedAt.Store(nil)
	case n > 0 || isRefusal(err):
		c.name.noteRefusal()
	}
	return n, err
}
