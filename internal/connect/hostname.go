package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
)

// eitherName returns a dialer for the servers of a Sentinel or Cluster URL, or nil without TLS.
//
// go-redis expects the first host of the URL in every certificate. That suits servers that share one,
// and announce IP addresses. This dialer also accepts a certificate for the host that it dials, or else
// a failover to a host with a certificate of its own would be an outage.
func eitherName(config *tls.Config, timeout time.Duration) func(ctx context.Context, network, addr string) (net.Conn, error) {
	if config == nil {
		return nil
	}
	own := config.Clone()
	own.ServerName = ""
	timeout = cmp.Or(timeout, 5*time.Second) // the default of go-redis
	first := redis.NewDialer(&redis.Options{TLSConfig: config, DialTimeout: timeout})
	second := redis.NewDialer(&redis.Options{TLSConfig: own, DialTimeout: timeout})
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := first(ctx, network, addr)
		if errors.As(err, new(x509.HostnameError)) {
			return second(ctx, network, addr)
		}
		return conn, err
	}
}
