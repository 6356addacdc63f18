package connect

import (
	"context"
	"crypto/tls"

	"github.com/redis/go-redis/v9"
)

var LeaveDemoted = leaveDemoted

const (
	RoleRound = roleRound
	RoleSlack = roleSlack
)

var DialerForEitherName = dialerForEitherName

// OpenWithTLS is Open for a rediss URL, after set has changed its TLS configuration.
func OpenWithTLS(ctx context.Context, url string, set func(*tls.Config)) (redis.UniversalClient, error) {
	t, err := parseTarget(url)
	if err != nil {
		return nil, err
	}
	if t.sentinel != nil {
		set(t.sentinel.TLSConfig)
	}
	if t.single != nil {
		set(t.single.TLSConfig)
	}
	if t.cluster != nil {
		set(t.cluster.TLSConfig)
	}
	return t.connectWithTimeout(ctx)
}

// Address parses a URL and returns how errors would name its server. It connects to nothing.
func Address(url string) (string, error) {
	t, err := parseTarget(url)
	if err != nil {
		return "", err
	}
	return t.address(), nil
}

// Explain returns the error of Open if connecting to a valid URL fails with err.
func Explain(ctx context.Context, url string, err error) error {
	t, _ := parseTarget(url)
	return t.explain(ctx, err)
}
