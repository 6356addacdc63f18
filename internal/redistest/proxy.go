package redistest

import (
	"bufio"
	"bytes"
	"context"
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
	fault   fault
	left    int
	names   []string
	clients map[string]*impatient // those of Client, by local address
	delay   time.Duration
	hole    bool
	hit     int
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

// Proxy starts a proxy in front of s. It ends with the test.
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
	p.options = s.options
	p.options.Network, p.options.Addr = "tcp", p.Addr()
	t.Cleanup(p.Close)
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
		changed: make(chan struct{}),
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
// Only requests with a command in names count, or all except handshakes if names is empty.
func (p *Proxy) DropReplies(n int, names ...string) { p.arm(dropReply, n, names) }

// CloseAfter is like DropReplies, but closes the connection instead of dropping the reply.
func (p *Proxy) CloseAfter(n int, names ...string) { p.arm(closeAfter, n, names) }

// CloseBefore is like CloseAfter, but Redis does not receive the requests.
func (p *Proxy) CloseBefore(n int, names ...string) { p.arm(closeBefore, n, names) }

func (p *Proxy) arm(f fault, n int, names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault, p.left, p.names, p.hit = f, n, names, 0
}

// Hits returns how many requests have met the last fault.
func (p *Proxy) Hits() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hit
}

// Delay delays each reply by d.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// BlackHole stops or resumes all traffic. Connections stay open.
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
	l := &link{proxy: p, client: client, server: server}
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

// meets returns the fault that a request with this command meets, or 0.
func (p *Proxy) meets(name string) fault {
	if isHandshake(name) {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.left == 0 {
		return 0
	}
	if len(p.names) > 0 && !slices.Contains(p.names, name) {
		return 0
	}
	p.left--
	p.hit++
	return p.fault
}

// postpone takes a fault back from an EVALSHA that Redis has refused, and keeps it for the EVAL that follows.
func (p *Proxy) postpone() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left++
	p.hit--
	if len(p.names) > 0 {
		p.names = append(slices.Clip(p.names), "eval")
	}
}

// passes waits while the proxy is a black hole. It returns the delay of replies.
func (p *Proxy) passes() time.Duration {
	for {
		p.mu.Lock()
		hole, changed, delay := p.hole, p.changed, p.delay
		p.mu.Unlock()
		if !hole {
			return delay
		}
		<-changed
	}
}

// A link is the connection of one client through the proxy.
type link struct {
	proxy          *Proxy
	client, server net.Conn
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
		l.proxy.passes()
		switch f := l.proxy.meets(args[0]); f {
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
		if d := l.proxy.passes(); d > 0 {
			time.Sleep(d)
		}
		l.mu.Lock()
		if l.lost != 0 && bytes.HasPrefix(buf[:n], []byte("-NOSCRIPT")) {
			l.proxy.postpone()
			l.lost = 0
		}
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

// impatient is a connection whose reads time out after giveUp, whatever their deadlines are.
type impatient struct {
	*net.TCPConn
	mu   sync.Mutex
	over bool
}

func (p *Proxy) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c := &impatient{TCPConn: conn.(*net.TCPConn)}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clients[conn.LocalAddr().String()] = c
	return c, nil
}

// giveUp makes a client stop waiting for a dropped reply.
func (p *Proxy) giveUp(client net.Conn) {
	p.mu.Lock()
	c := p.clients[client.RemoteAddr().String()]
	p.mu.Unlock()
	if c != nil {
		c.mu.Lock()
		c.over = true
		c.mu.Unlock()
		_ = c.SetReadDeadline(time.Time{})
	}
}

// SetReadDeadline implements net.Conn.
func (c *impatient) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		t = time.Unix(1, 0)
	}
	return c.TCPConn.SetReadDeadline(t)
}

// SetDeadline implements net.Conn.
func (c *impatient) SetDeadline(t time.Time) error {
	if err := c.SetWriteDeadline(t); err != nil {
		return err
	}
	return c.SetReadDeadline(t)
}
