package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// A dialer is the Dialer of go-redis's options.
type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// dialerForEitherName returns a dialer for the servers of a Sentinel or Cluster URL. It returns nil, which
// selects go-redis's own dialer, if config checks no fixed name.
//
// go-redis expects the first host of the URL in every certificate. That suits servers that share one
// certificate and announce IP addresses, but not servers with a certificate each. This dialer also accepts
// a certificate for the host that it dials. crypto/tls verifies only one name, so the dialer tries the
// second in a new handshake, and remembers which name an address has.
func dialerForEitherName(config *tls.Config, timeout time.Duration) dialer {
	if config == nil || config.InsecureSkipVerify || config.ServerName == "" {
		return nil
	}
	perHost := config.Clone()
	perHost.ServerName = ""                  // crypto/tls then expects the dialed host
	timeout = cmp.Or(timeout, 5*time.Second) // the default of go-redis
	expectFirstHost := redis.NewDialer(&redis.Options{TLSConfig: config, DialTimeout: timeout})
	expectOwnHost := redis.NewDialer(&redis.Options{TLSConfig: perHost, DialTimeout: timeout})

	var hasOwnName topology.PerServer[atomic.Bool]
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		known := hasOwnName.At(addr)
		isOwn := known.Load()
		likely, other := expectFirstHost, expectOwnHost
		if isOwn {
			likely, other = other, likely
		}
		conn, err := likely(ctx, network, addr)
		if !errors.As(err, new(x509.HostnameError)) {
			return conn, err
		}
		conn, err = other(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		known.Store(!isOwn)
		return conn, nil
	}
}
