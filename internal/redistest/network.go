package redistest

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Network stands between clients and one server, and adds latency and outages. Unlike Proxy it opens
// no socket, so it also works inside Virtual, where neither takes real time.
//
// Virtual time stands still while a goroutine waits for a sync.Mutex. A test whose code holds a mutex
// during a delayed call, as go-redis does while it connects a subscription, may need real time.
type Network struct {
	options redis.Options // of the server
	relays  sync.WaitGroup
	closed  chan struct{}

	mu      sync.Mutex
	latency time.Duration
	outage  Outage        // "" if there is none
	ended   chan struct{} // closed when the outage ends
	conns   map[*relay]struct{}
	scripts map[string]string          // sources, by SHA-1
	unfired map[<-chan struct{}]string // origins of the outages that have met nothing yet, by their ended
	mayMiss bool
}

// Network returns a network in front of s, without latency or outage. It ends with the test, which fails
// if an outage has met no request or connection.
func (s *Server) Network(t testing.TB) *Network {
	t.Helper()
	n := &Network{
		options: *s.Options(), closed: make(chan struct{}), conns: map[*relay]struct{}{}, scripts: map[string]string{},
		unfired: map[<-chan struct{}]string{},
	}
	if n.options.Dialer == nil {
		n.options.Dialer = new(net.Dialer).DialContext
	}
	if n.options.Network == "" {
		n.options.Network = "tcp"
	}
	t.Cleanup(func() {
		n.mu.Lock()
		close(n.closed)
		n.cutAll()
		n.mu.Unlock()
		n.relays.Wait()
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, origin := range n.unfired {
			reportMiss(t, origin)
		}
	})
	return n
}

// Client returns a client that connects through the network until the test ends. It has the settings
// of Server.Client, which the set functions change.
func (n *Network) Client(t testing.TB, set ...func(*redis.Options)) *redis.Client {
	t.Helper()
	s := &Server{options: n.options}
	s.options.Dialer = n.Dial
	return s.Client(t, set...)
}

// SetLatency sets the time of a round trip. Half of it passes before the server has the request. A
// new connection takes one round trip for TCP, and one for each step of the handshake. Latency models
// distance, so NOSCRIPT takes as long as any other reply.
func (n *Network) SetLatency(roundTrip time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = roundTrip
}

func (n *Network) roundTrip() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.latency
}

// Dial connects to the server, whatever the address. It is a Dialer for go-redis.
func (n *Network) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if d := n.roundTrip(); d > 0 {
		select {
		case <-time.After(d):
		case <-n.closed:
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		}
	}
	server, err := n.options.Dialer(ctx, n.options.Network, n.options.Addr)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.outage == Disconnection || isClosed(n.closed) {
		n.fire()
		_ = server.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	near, far := net.Pipe()
	r := &relay{network: n, client: far, server: server, gone: make(chan struct{}), requests: newWire(), replies: newWire()}
	n.conns[r] = struct{}{}
	for _, run := range []func(){r.readRequests, r.deliverRequests, r.readReplies, r.deliverReplies} {
		n.relays.Go(run)
	}
	return &socket{Conn: near, gone: r.gone}, nil
}

func (n *Network) dialServer() (net.Conn, error) {
	return n.options.Dialer(context.Background(), n.options.Network, n.options.Addr)
}

// cutAll closes all connections. The caller holds n.mu.
func (n *Network) cutAll() {
	for r := range n.conns {
		r.cut()
	}
}

// A relay is one connection through a Network. Each direction has a reader and a deliverer with a
// wire between them, so that a sender never waits, as with the buffers of a socket.
type relay struct {
	network           *Network
	client, server    net.Conn
	requests, replies *wire
	gone              chan struct{} // closed when the connection is cut
	once              sync.Once
}

func (r *relay) cut() {
	r.once.Do(func() {
		close(r.gone)
		_ = r.client.Close()
		_ = r.server.Close()
	})
}

func (r *relay) readRequests() {
	defer r.requests.close()
	for in := bufio.NewReader(r.client); ; {
		args, raw, err := readCommand(in)
		if err != nil {
			return
		}
		r.requests.put(packet{args: args, raw: raw, due: time.Now().Add(r.network.roundTrip() / 2)})
	}
}

// deliverRequests also delivers the requests of a client that has hung up meanwhile, as TCP does.
func (r *relay) deliverRequests() {
	defer func() {
		r.cut()
		r.network.mu.Lock()
		defer r.network.mu.Unlock()
		delete(r.network.conns, r)
	}()
	subscribed := false
	for p, ok := r.next(r.requests); ok; p, ok = r.next(r.requests) {
		subscribed = subscribed || isSubscription(p.args[0])
		if !subscribed { // a subscription outlives READONLY and LOADING
			p.raw = r.network.translate(p)
		}
		if _, err := r.server.Write(p.raw); err != nil {
			return
		}
	}
}

func (r *relay) readReplies() {
	defer r.replies.close()
	for buf := make([]byte, 4<<10); ; {
		size, err := r.server.Read(buf)
		if err != nil {
			return
		}
		r.replies.put(packet{raw: append([]byte(nil), buf[:size]...), due: time.Now().Add(r.network.roundTrip() / 2)})
	}
}

func (r *relay) deliverReplies() {
	defer r.cut()
	for p, ok := r.next(r.replies); ok; p, ok = r.next(r.replies) {
		// A client that has hung up must not cut off the requests that are still on their way.
		_, _ = r.client.Write(p.raw)
	}
}

// next returns the next packet of a wire when it is due and the network does not stall. A NOSCRIPT
// round trip passes a stall.
func (r *relay) next(w *wire) (packet, bool) {
	p, ok := w.take()
	if !ok {
		return p, false
	}
	if d := time.Until(p.due); d > 0 {
		select {
		case <-time.After(d):
		case <-r.gone:
		}
	}
	if outage, ended := r.network.current(); outage == Stall {
		if p.args == nil && isNoScript(p.raw) {
			return p, !isClosed(r.gone)
		}
		if p.args != nil && lacksScript(p.args, r.network.dialServer) {
			return packet{args: p.args, raw: noScriptRequest}, !isClosed(r.gone)
		}
		r.network.mu.Lock()
		delete(r.network.unfired, ended)
		r.network.mu.Unlock()
		select {
		case <-ended:
		case <-r.gone:
		}
	}
	return p, !isClosed(r.gone)
}

// A packet is a command, or some bytes of replies.
type packet struct {
	args []string // nil for replies
	raw  []byte
	due  time.Time
}

// A wire is an unbounded queue of packets.
type wire struct {
	mu      sync.Mutex
	changed sync.Cond
	packets []packet
	closed  bool
}

func newWire() *wire {
	w := &wire{}
	w.changed.L = &w.mu
	return w
}

func (w *wire) put(p packet) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.packets = append(w.packets, p)
	w.changed.Signal()
}

func (w *wire) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.changed.Signal()
}

// take waits for a packet. It returns false if the wire is closed and empty.
func (w *wire) take() (packet, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.packets) == 0 {
		if w.closed {
			return packet{}, false
		}
		w.changed.Wait()
	}
	p := w.packets[0]
	w.packets = w.packets[1:]
	return p, true
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// A socket is the client's end of a net.Pipe. It fails as a TCP connection does, because go-redis and
// the library decide by the error whether to retry.
type socket struct {
	net.Conn
	gone <-chan struct{} // closed when the other end is
}

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	return n, s.asTCP("read", err)
}

// Write implements net.Conn.
func (s *socket) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	return n, s.asTCP("write", err)
}

// SetDeadline implements net.Conn. A pipe rejects deadlines once the other end is closed, which TCP
// does not. The next read or write reports the closed connection.
func (s *socket) SetDeadline(t time.Time) error { _ = s.Conn.SetDeadline(t); return nil }

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(t time.Time) error { _ = s.Conn.SetReadDeadline(t); return nil }

// SetWriteDeadline implements net.Conn.
func (s *socket) SetWriteDeadline(t time.Time) error { _ = s.Conn.SetWriteDeadline(t); return nil }

func (s *socket) asTCP(op string, err error) error {
	switch {
	case !errors.Is(err, io.ErrClosedPipe):
		return err
	case isClosed(s.gone):
		return io.EOF // over TCP, the write would succeed and the next read would return this
	}
	return &net.OpError{Op: op, Net: "tcp", Err: net.ErrClosed}
}

// SyscallConn implements syscall.Conn. With it, go-redis discards an idle connection that the server
// has closed, instead of failing a command on it.
func (s *socket) SyscallConn() (syscall.RawConn, error) {
	if isClosed(s.gone) {
		return nil, io.EOF
	}
	return noDescriptor{}, nil
}

// noDescriptor is a syscall.RawConn that has nothing to report.
type noDescriptor struct{}

func (noDescriptor) Control(func(uintptr)) error    { return nil }
func (noDescriptor) Read(func(uintptr) bool) error  { return nil }
func (noDescriptor) Write(func(uintptr) bool) error { return nil }
