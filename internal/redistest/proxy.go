package redistest

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Proxy is a TCP proxy in front of a server. It can lose requests and replies.
type Proxy struct {
	listener net.Listener
	options  redis.Options
	wg       sync.WaitGroup

	mu      sync.Mutex
	network string // of the server
	addr    string
	conns   map[net.Conn]struct{}
	armed   *armedFault   // the latest; never nil
	faults  []*armedFault // those that must fire
	mayMiss bool
	clients map[string]*impatient // those of Client, by local address
	delay   time.Duration
	hole    bool
	changed chan struct{} // closed when hole or the set of connections changes
	closed  bool
	tls     *tls.Config // nil for plain TCP
}

type fault int

const (
	dropReply fault = iota + 1
	closeAfter
	closeBefore
)

// An armedFault is a fault and the requests that it waits for.
type armedFault struct {
	kind    fault
	n, hits int
	names   []string
	skipped map[string]bool // SHA-1 of the scripts whose NOSCRIPT round trip it has skipped
	origin  string
}

// wants reports whether the fault waits for this command. The EVAL after a skipped EVALSHA takes its place.
func (f *armedFault) wants(args []string) bool {
	if f.hits >= f.n || isHandshake(args[0]) {
		return false
	}
	return len(f.names) == 0 || slices.Contains(f.names, args[0]) ||
		args[0] == "eval" && len(args) > 1 && f.skipped[scriptSHA(args[1])]
}

// Proxy starts a proxy in front of s. It ends with the test, which fails if a fault of DropReplies,
// CloseAfter or CloseBefore has met no request.
func (s *Server) Proxy(t testing.TB) *Proxy {
	t.Helper()
	network := s.options.Network
	if network == "" {
		network = "tcp"
	}
	p, err := newProxy(network, s.options.Addr)
	if err != nil {
		t.Fatalf("listen: %v", err)
	}
	p.options = *s.Options()
	p.options.Network, p.options.Addr = "tcp", p.Addr()
	p.mayMiss = false
	t.Cleanup(func() {
		p.Close()
		for _, f := range p.faults {
			if f.hits == 0 {
				reportMiss(t, f.origin)
			}
		}
	})
	return p
}

// StartProxy starts a proxy in front of the server at addr, for programs other than tests.
func StartProxy(addr string) (*Proxy, error) { return newProxy("tcp", addr) }

func newProxy(network, addr string) (*Proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{
		listener: l, network: network, addr: addr, conns: map[net.Conn]struct{}{}, clients: map[string]*impatient{},
		changed: make(chan struct{}), armed: &armedFault{}, mayMiss: true,
	}
	p.wg.Go(p.accept)
	return p, nil
}

// Addr returns the address of the proxy.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// To closes all connections, and sends new ones to the server at addr. If addr is "", it rejects
// them.
func (p *Proxy) To(addr string) {
	p.mu.Lock()
	p.network, p.addr = "tcp", addr
	p.mu.Unlock()
	p.Kill()
}

// Client returns a client that connects through the proxy until the test ends. It times out as soon
// as a reply is dropped. Its real timeout is long and its retries are many, so that a busy machine
// does not look like a lost reply.
func (p *Proxy) Client(t testing.TB, set ...func(*redis.Options)) *redis.Client {
	t.Helper()
	o := p.options
	o.ReadTimeout, o.MaxRetries, o.Dialer = 4*time.Second, 10, p.dial
	for _, f := range set {
		f(&o)
	}
	c := redis.NewClient(&o)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// DropReplies drops the replies to the next n requests, which Redis executes: the client times out.
// Only requests with a command in names count, or all except handshakes if names is empty. An EVALSHA
// that Redis will refuse does not count, but the EVAL that follows does. With n = 0, it ends the last fault.
func (p *Proxy) DropReplies(n int, names ...string) { p.arm(dropReply, n, names) }

// CloseAfter is like DropReplies, but closes the connection instead of dropping the reply.
func (p *Proxy) CloseAfter(n int, names ...string) { p.arm(closeAfter, n, names) }

// CloseBefore is like CloseAfter, but Redis does not receive the requests.
func (p *Proxy) CloseBefore(n int, names ...string) { p.arm(closeBefore, n, names) }

func (p *Proxy) arm(f fault, n int, names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.armed = &armedFault{kind: f, n: n, names: names, skipped: map[string]bool{}, origin: originInTest()}
	if n > 0 && !p.mayMiss {
		p.faults = append(p.faults, p.armed)
	}
}

// MayMiss allows later faults to meet no request, as those may that are armed at random.
func (p *Proxy) MayMiss() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayMiss = true
}

// Hits returns how many requests have met the last fault.
func (p *Proxy) Hits() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.armed.hits
}

// Delay delays each reply by d. It models distance, so NOSCRIPT takes as long as any other reply.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// BlackHole stops or resumes all traffic, except a NOSCRIPT round trip. Connections stay open. It need not
// meet a request, because on a busy machine a short deadline can pass before the client has sent one.
func (p *Proxy) BlackHole(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hole = on
	close(p.changed)
	p.changed = make(chan struct{})
}

// Redirect sends new connections to the server at addr and keeps the old ones, as a change in DNS does.
func (p *Proxy) Redirect(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.network, p.addr = "tcp", addr
}

// Kill closes all connections.
func (p *Proxy) Kill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close()
	}
}

// Close ends the proxy and closes its connections.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.listener.Close()
	p.BlackHole(false)
	p.Kill()
	p.wg.Wait()
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.serve(client) })
	}
}

func (p *Proxy) serve(client net.Conn) {
	p.mu.Lock()
	network, addr := p.network, p.addr
	if p.tls != nil {
		client = tls.Server(client, p.tls)
	}
	p.mu.Unlock()
	server, err := net.Dial(network, addr)
	if err != nil {
		_ = client.Close()
		return
	}
	p.mu.Lock()
	p.conns[client], p.conns[server] = struct{}{}, struct{}{}
	closed := p.closed || p.addr != addr
	p.mu.Unlock()
	l := &link{proxy: p, client: client, server: server, dial: func() (net.Conn, error) { return net.Dial(network, addr) }}
	if closed {
		l.close()
	}
	var both sync.WaitGroup
	both.Go(l.requests)
	both.Go(l.replies)
	both.Wait()
	p.mu.Lock()
	delete(p.conns, client)
	delete(p.conns, server)
	p.mu.Unlock()
}

// meets returns the fault that a request meets, or 0.
func (p *Proxy) meets(args []string) fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.armed.wants(args) {
		return 0
	}
	p.armed.hits++
	return p.armed.kind
}

// passes waits while the proxy is a black hole.
func (p *Proxy) passes() {
	for {
		p.mu.Lock()
		hole, changed := p.hole, p.changed
		p.mu.Unlock()
		if !hole {
			return
		}
		<-changed
	}
}

func (p *Proxy) replyDelay() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delay
}

// A link is the connection of one client through the proxy.
type link struct {
	proxy          *Proxy
	client, server net.Conn
	dial           func() (net.Conn, error) // opens another connection to the server
	mu             sync.Mutex
	lost           fault // fault of the current request
}

func (l *link) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}

// requests copies commands to the server.
func (l *link) requests() {
	defer l.close()
	in := bufio.NewReader(l.client)
	for {
		args, raw, err := readCommand(in)
		if err != nil {
			return
		}
		var f fault
		if l.skips(args) {
			raw = noScriptRequest
		} else {
			l.proxy.passes()
			f = l.proxy.meets(args)
		}
		switch f {
		case closeBefore:
			return
		case dropReply, closeAfter:
			l.mu.Lock()
			l.lost = f
			l.mu.Unlock()
		}
		if _, err := l.server.Write(raw); err != nil {
			return
		}
	}
}

// skips reports whether a request begins a NOSCRIPT round trip that would meet a fault or the black hole.
func (l *link) skips(args []string) bool {
	p := l.proxy
	p.mu.Lock()
	f, isWanted, hole := p.armed, p.armed.wants(args), p.hole
	p.mu.Unlock()
	if !isWanted && !hole || !lacksScript(args, l.dial) {
		return false
	}
	if isWanted {
		p.mu.Lock()
		defer p.mu.Unlock()
		f.skipped[args[1]] = true
	}
	return true
}

// replies copies replies to the client. After a lost reply, it copies nothing more, because the
// client closes the connection. An impatient client does so when the server has been quiet.
func (l *link) replies() {
	defer l.close()
	buf := make([]byte, 64<<10)
	for {
		n, err := l.server.Read(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			l.proxy.giveUp(l.client)
			_ = l.server.SetReadDeadline(time.Time{})
			continue
		}
		if err != nil {
			return
		}
		if !isNoScript(buf[:n]) {
			l.proxy.passes()
		}
		time.Sleep(l.proxy.replyDelay())
		l.mu.Lock()
		lost := l.lost
		l.mu.Unlock()
		switch lost {
		case closeAfter:
			return
		case dropReply:
			_ = l.server.SetReadDeadline(time.Now().Add(quiet))
			continue
		}
		if _, err := l.client.Write(buf[:n]); err != nil {
			return
		}
	}
}

// quiet is how long a connection must be silent until the rest of a dropped reply has arrived.
const quiet = 30 * time.Millisecond
