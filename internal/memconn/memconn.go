// Package memconn connects a client to a miniredis in the same process, without a socket. It serves
// package memredis and the tests that run in virtual time.
//
// A write never waits for buffer space. On net.Pipe, which miniredis offers, a long pipeline deadlocks:
// the server cannot write its first reply while the client still writes commands. A read blocks durably
// in the sense of testing/synctest, and its deadline follows the bubble's clock.
//
// The package imports miniredis and no other package of this module.
package memconn

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
)

// Start makes m serve without a listener, unless it is already running, and returns its server.
func Start(m *miniredis.Miniredis) *server.Server {
	for {
		m.Lock()
		running := m.Server()
		m.Unlock()
		if running != nil {
			return running
		}
		// Dial is the only way to start a miniredis without a port. It cannot fail.
		conn, _ := m.Dial()
		_ = conn.Close()
	}
}

// Dial returns a new connection to a server. While the gate is shut, the connection breaks as soon as
// its client waits for a reply. The gate may be nil.
func Dial(to *server.Server, gate *Gate) net.Conn { return dial(to, gate) }

func dial(to *server.Server, gate *Gate) *conn {
	commands, replies := newStream(), newStream()
	to.ServeConn(&conn{in: commands, out: replies})
	return &conn{in: replies, out: commands, gate: gate}
}

// A stream is one direction of a connection.
type stream struct {
	mu            sync.Mutex
	changed       sync.Cond // signal for the reader
	drained       sync.Cond // signal for awaitDrained
	unread        bytes.Buffer
	closed        bool
	waiting       bool // whether the reader is blocked
	readDeadline  time.Time
	writeDeadline time.Time
}

func newStream() *stream {
	s := new(stream)
	s.changed.L, s.drained.L = &s.mu, &s.mu
	return s
}

// update runs change under the lock, and wakes whoever waits for the stream.
func (s *stream) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.changed.Broadcast()
	s.drained.Broadcast()
}

func (s *stream) wake() { s.update(func() {}) }

// wait blocks until the stream changes or the read deadline passes. The caller holds s.mu.
func (s *stream) wait() {
	if !s.readDeadline.IsZero() {
		defer time.AfterFunc(time.Until(s.readDeadline), s.wake).Stop()
	}
	s.waiting = true
	s.drained.Broadcast()
	s.changed.Wait()
	s.waiting = false
}

// awaitDrained blocks until the reader has taken all data and waits for more, or the stream is closed.
func (s *stream) awaitDrained() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.closed && (!s.waiting || s.unread.Len() > 0) {
		s.drained.Wait()
	}
}

// A conn is one end of a connection.
type conn struct {
	in, out *stream
	gate    *Gate
}

// maxIdleBuffer is the capacity above which an empty buffer is freed, so that an idle connection does
// not keep the memory of its largest value.
const maxIdleBuffer = 16 << 10

func (c *conn) Read(p []byte) (int, error) {
	s := c.in
	c.gate.enter(s)
	defer c.gate.leave(s)
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case passed(s.readDeadline):
			return 0, timeout("read")
		case s.unread.Len() > 0:
			n, _ := s.unread.Read(p)
			if s.unread.Len() == 0 && s.unread.Cap() > maxIdleBuffer {
				s.unread = bytes.Buffer{}
			}
			return n, nil
		case s.closed || c.gate.IsShut():
			s.closed = true
			return 0, io.EOF
		}
		s.wait()
	}
}

func (c *conn) Write(p []byte) (int, error) {
	s := c.out
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return 0, io.ErrClosedPipe
	case passed(s.writeDeadline):
		return 0, timeout("write")
	}
	s.changed.Broadcast()
	return s.unread.Write(p)
}

// Close closes both directions. As with a socket, the other end can still read what was written.
func (c *conn) Close() error {
	c.in.update(func() { c.in.closed, c.in.unread = true, bytes.Buffer{} })
	c.out.update(func() { c.out.closed = true })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.update(func() { c.in.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.writeDeadline = t
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return addr{} }
func (c *conn) RemoteAddr() net.Addr { return addr{} }

type addr struct{}

func (addr) Network() string { return "memory" }
func (addr) String() string  { return "memory" }

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

func timeout(op string) error {
	return &net.OpError{Op: op, Net: addr{}.Network(), Err: os.ErrDeadlineExceeded}
}
