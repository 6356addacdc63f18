package memconn

import (
	"bytes"
	"net"
	"strconv"

	"github.com/alicebob/miniredis/v2/server"
)

// The barrier is a command that does nothing and has no reply.
const (
	barrierName = "MEMCONN.BARRIER"
	barrier     = "*1\r\n$15\r\n" + barrierName + "\r\n"
)

// DialOrdered is like Dial, but a Write that completes SUBSCRIBE or one of its variants returns only when
// the server has executed that command. The connection allows one Write at a time.
//
// go-redis does not wait for the reply to these commands. Redis executes commands in the order of their
// arrival, so a later PUBLISH finds the subscription all the same. miniredis has a goroutine for each
// connection, and would let the PUBLISH overtake it.
func DialOrdered(to *server.Server, gate *Gate) net.Conn {
	_ = to.Register(barrierName, func(*server.Peer, string, []string) {}) // fails if it is registered already
	return &orderedConn{conn: dial(to, gate)}
}

type orderedConn struct {
	*conn
	commands commandScanner
}

func (c *orderedConn) Write(p []byte) (int, error) {
	n, err := c.conn.Write(p)
	c.commands.scan(p[:n])
	if err != nil || !c.commands.endsWithSubscription() {
		return n, err
	}
	// miniredis reads one command ahead of the one that it executes. So when it has taken the barrier and
	// waits for more, it has finished the subscription.
	c.out.update(func() { c.out.unread.WriteString(barrier) })
	c.out.awaitDrained()
	return n, nil
}

// A commandScanner finds the ends of the commands that a client writes. A command can span several writes,
// and its arguments can look like commands. Each is an array of bulk strings, as in "*1\r\n$4\r\nPING\r\n".
type commandScanner struct {
	header    []byte // incomplete line that gives the length of an array or a string
	bytesLeft int    // unscanned bytes of the current string, including its CRLF
	argsLeft  int    // incomplete strings of the current command
	name      []byte // first string of the latest command, including its CRLF
	inName    bool   // whether the current string is the name
}

func (s *commandScanner) scan(p []byte) {
	for len(p) > 0 {
		if s.bytesLeft > 0 {
			p = s.scanString(p)
		} else {
			p = s.scanHeader(p)
		}
	}
}

func (s *commandScanner) scanHeader(p []byte) (rest []byte) {
	line, rest, complete := bytes.Cut(p, []byte("\n"))
	s.header = append(s.header, line...)
	if !complete {
		return nil
	}
	length, _ := strconv.Atoi(string(bytes.Trim(s.header, "*$\r"))) // the server rejects a malformed one
	if bytes.HasPrefix(s.header, []byte("*")) {
		s.argsLeft, s.name, s.inName = length, s.name[:0], true
	} else {
		s.bytesLeft = length + len("\r\n")
	}
	s.header = s.header[:0]
	return rest
}

func (s *commandScanner) scanString(p []byte) (rest []byte) {
	n := min(s.bytesLeft, len(p))
	if s.inName {
		s.name = append(s.name, p[:n]...)
	}
	s.bytesLeft -= n
	if s.bytesLeft == 0 {
		s.argsLeft--
		s.inName = false
	}
	return p[n:]
}

// endsWithSubscription reports whether the scanned bytes end with a whole command that subscribes or unsubscribes.
func (s *commandScanner) endsWithSubscription() bool {
	return s.argsLeft == 0 && len(s.header) == 0 && bytes.HasSuffix(bytes.ToLower(s.name), []byte("subscribe\r\n"))
}
