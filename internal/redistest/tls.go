package redistest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"
	"time"
)

// TLSProxy is like Proxy, but accepts only TLS, with a self-signed certificate. Not every
// redis-server is built with TLS.
func (s *Server) TLSProxy(t testing.TB) *Proxy {
	t.Helper()
	p := s.Proxy(t)
	p.UseTLS(t, "127.0.0.1")
	return p
}

// UseTLS makes new connections to p use TLS, and returns their certificate. It is self-signed, and names
// only the given host.
func (p *Proxy) UseTLS(t testing.TB, host string) *x509.Certificate {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{host}}
	if ip := net.ParseIP(host); ip != nil {
		template.DNSNames, template.IPAddresses = nil, []net.IP{ip}
	}
	der := Must[[]byte](t)(x509.CreateCertificate(rand.Reader, template, template, public, private))

	p.mu.Lock()
	defer p.mu.Unlock()
	p.tls = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	return Must[*x509.Certificate](t)(x509.ParseCertificate(der))
}
