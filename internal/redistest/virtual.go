package redistest

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/memconn"
)

// Virtual runs fn in a synctest bubble with a miniredis that shares its clock. time.Sleep returns
// as soon as all goroutines wait, and keys expire. It connects as package memredis does, but leaves
// expiry to miniredis, so that tests can use Server.Mini to read keys and to set the server's clock.
func Virtual(t *testing.T, fn func(t *testing.T, s *Server)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := miniredis.NewMiniRedis()
		m.ClockTTL(true)
		t.Cleanup(m.Close) // after all clients, because a subscription that is cut off connects again
		fn(t, &Server{Mini: m, options: redis.Options{
			// The address is numeric because a resolver would be outside the bubble.
			Addr:     "127.0.0.1:6379",
			PoolSize: 1000, // a call that waits for a connection may get a timer from another bubble
			Dialer: func(context.Context, string, string) (net.Conn, error) {
				return memconn.Dial(memconn.Start(m), nil), nil
			},
		}})
	})
}

// Sleep sleeps for d, and waits until everything that is due has happened.
func Sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
