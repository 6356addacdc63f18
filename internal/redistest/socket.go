package redistest

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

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
