// Package memredis provides an empty Redis inside the process, for tests, examples and local
// development. It runs [miniredis] and opens no socket.
//
//	rdb := memredis.New() // in production: redispatterns.Connect
//	defer rdb.Close()
//
// Keys expire on time, and their values are freed even if nobody reads them again. In a
// [testing/synctest] bubble the server uses the bubble's clock, so time.Sleep advances every TTL and
// window exactly, and takes no real time.
//
// As with Redis, a message that is published after Subscribe has returned reaches that subscription.
// Sharded Pub/Sub (SSUBSCRIBE) is not supported.
//
// # Not for production
//
// The data is lost when the process ends, and no other process can see it. miniredis remembers the name
// of every key that it has ever stored, so memory grows without bound.
//
// The server is also slower than Redis, because each script starts a Lua interpreter. The cost of a
// command normally does not depend on the number of keys. However, every command visits all keys while
// a client uses WATCH or waits in a blocking command. The same applies permanently once a client has
// used a database other than 0 or the TTL of a hash field.
//
// Each rank sorts the whole leaderboard, and every write of a score returns a rank. So keep the boards
// of tests at a few thousand members.
//
// [miniredis]: https://pkg.go.dev/github.com/alicebob/miniredis/v2
package memredis

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/redispatterns/redispatterns/internal/memconn"
)

// A Client is a go-redis client with its own in-memory server. Every package of this module accepts it.
// Pass the embedded Client to libraries that need a *redis.Client, such as redisotel. A Client is safe
// for concurrent use.
type Client struct {
	*redis.Client
	link *link
}

// poolSize is so large that no call waits for a connection. go-redis shares the timers of such waits
// between all clients, and a timer that is used both inside and outside a synctest bubble crashes the program.
const poolSize = 10_000

// New starts an empty server and returns its client. The caller must call [Client.Close].
//
// With [testing/synctest], call New and Close inside the bubble.
func New() *Client {
	l := &link{server: newServer()}
	return &Client{link: l, Client: redis.NewClient(&redis.Options{
		Addr:    "memredis:0", // only a label: nothing can listen on port 0
		Dialer:  l.dial,
		Limiter: l,

		ContextTimeoutEnabled: true,
		ReadTimeout:           -1, // a slow machine or a debugger is no outage
		MaxRetries:            -1, // only SetDown and Close make a command fail
		DialerRetries:         1,

		PoolSize:         poolSize,
		PipelinePoolSize: -1,
		ConnMaxIdleTime:  time.Minute,
		ReadBufferSize:   4 << 10,
		WriteBufferSize:  4 << 10,

		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})}
}

// SetDown begins or ends a simulated outage. While the server is down, commands fail at once with
// "connection refused" and are not executed. Subscriptions and blocking commands lose their
// connections, and a call in flight may lose its reply.
//
// The server keeps its data, and TTLs keep running. After SetDown(false) the first call succeeds,
// however many have failed.
func (c *Client) SetDown(down bool) { c.link.gate.SetShut(down) }

// Close closes the client and stops the server, whose data is lost. It waits for the server's
// goroutines to end. Users of the client, such as a lock.Locker, should be closed first.
func (c *Client) Close() error {
	err := c.Client.Close()
	c.link.close()
	return err
}

// A link connects the client to the server.
//
// It simulates an outage as a [redis.Limiter], which refuses a command before the pool sees it. If
// dials failed instead, the pool would go on refusing calls for up to a second after the outage.
type link struct {
	server *server
	gate   memconn.Gate

	mu     sync.Mutex // guards closed, so that no connection is opened after close
	closed bool
}

// Allow refuses a command during an outage. The error is that of a dial, which tells the caller that
// nothing was sent. After Close, the pool refuses the command instead, with redis.ErrClosed.
func (l *link) Allow() error {
	if l.gate.IsShut() && !l.isClosed() {
		return &net.OpError{Op: "dial", Net: "memredis", Err: outageError{}}
	}
	return nil
}

// An outageError is the cause of each failure during an outage.
type outageError struct{}

func (outageError) Error() string { return "connection refused (simulated outage)" }
func (outageError) Unwrap() error { return syscall.ECONNREFUSED }

// Simulated tells internal/rediscall not to retry.
func (outageError) Simulated() {}

// ReportResult implements [redis.Limiter].
func (l *link) ReportResult(error) {}

func (l *link) dial(context.Context, string, string) (net.Conn, error) {
	if err := l.Allow(); err != nil { // go-redis does not ask its Limiter before it subscribes
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, redis.ErrClosed
	}
	return memconn.DialOrdered(l.server.commands, &l.gate), nil
}

func (l *link) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.server.close()
}
