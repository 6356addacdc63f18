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
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	der := Must[[]byte](t)(x509.CreateCertificate(rand.Reader, template, template, public, private))

	p := s.Proxy(t)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tls = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	return p
}
