// Package redistest starts Redis servers for tests: miniredis, redis-server, clusters and
// sentinels. It can lose replies, count round trips, move the clock and cause failovers.
package redistest

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
)

// Server is a miniredis, or a database of a redis-server.
type Server struct {
	Mini *miniredis.Miniredis // nil on a real server

	options redis.Options
	foreign bool        // from REDIS_ADDR: tests must not flush or disturb it
	isUsed  atomic.Bool // whether Options has been called

	mu  sync.Mutex
	now time.Time // the clock of Mini
}

// addrEnv names an existing server. Tests that share a server use it instead of starting one. It is
// never flushed or disturbed.
const addrEnv = "REDIS_ADDR"

// Run runs fn as two subtests: on miniredis, and on a database of a redis-server that the tests of
// this binary share.
func Run(t *testing.T, fn func(t *testing.T, s *Server)) {
	t.Helper()
	t.Run("miniredis", func(t *testing.T) { fn(t, Mini(t)) })
	t.Run("redis", func(t *testing.T) { fn(t, Real(t)) })
}

// Mini starts a miniredis. Its clock moves only with Advance.
func Mini(t testing.TB) *Server {
	t.Helper()
	m, now := miniredis.NewMiniRedis(), time.Now()
	m.ClockTTL(true)
	m.SetTime(now)
	if err := m.Start(); err != nil {
		t.Fatalf("start miniredis: %v", err)
	}
	t.Cleanup(m.Close)
	return &Server{Mini: m, now: now, options: redis.Options{Addr: m.Addr()}}
}

// Real returns an empty database of the shared redis-server. If redis-server is not installed, it
// skips the test, or fails it with CI=true.
func Real(t testing.TB) *Server {
	t.Helper()
	if addr := os.Getenv(addrEnv); addr != "" {
		return &Server{options: redis.Options{Addr: addr}, foreign: true}
	}
	return &Server{options: sharedDatabase(t)}
}

// sharedDatabase returns the options of an empty database of the shared redis-server, until the test ends.
func sharedDatabase(t testing.TB) redis.Options {
	t.Helper()
	needBinary(t)
	p, err := shared.server()
	if err != nil {
		t.Fatalf("start redis-server: %v", err)
	}
	options := p.options
	options.DB = shared.takeDB()
	t.Cleanup(func() {
		c := redis.NewClient(new(options))
		defer c.Close()
		if err := c.FlushDB(context.Background()).Err(); err == nil {
			shared.giveDB(options.DB) // reuse it only if it is empty
		}
	})
	return options
}

// Own starts a redis-server that this test may stop, pause or configure. The args are settings.
func Own(t testing.TB, args ...string) (*Server, *Process) {
	t.Helper()
	needBinary(t)
	p, err := StartRedis(args...)
	if err != nil {
		t.Fatalf("start redis-server: %v", err)
	}
	t.Cleanup(p.Stop)
	return &Server{options: p.options}, p
}

// IsReal reports whether s is a redis-server, not miniredis.
func (s *Server) IsReal() bool { return s.Mini == nil }

// OnlyOurs keeps a test off the server in REDIS_ADDR, because it disturbs the server or needs exact keys.
// s becomes a database of the shared redis-server instead. Call OnlyOurs first: the test is skipped if it
// has already used s, or if there is no redis-server.
func (s *Server) OnlyOurs(t testing.TB) {
	t.Helper()
	if !s.foreign {
		return
	}
	if s.isUsed.Load() {
		t.Skipf("%s does not run on REDIS_ADDR, which it has used before it called OnlyOurs", t.Name())
	}
	s.options, s.foreign = sharedDatabase(t), false
}

// Options returns the options to connect to s.
func (s *Server) Options() *redis.Options {
	s.isUsed.Store(true)
	o := s.options
	return &o
}

// Client returns a client of s, which is closed when the test ends. The set functions change its
// options.
func (s *Server) Client(t testing.TB, set ...func(*redis.Options)) *redis.Client {
	t.Helper()
	o := s.Options()
	for _, f := range set {
		f(o)
	}
	c := redis.NewClient(o)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Advance moves the clock by d. On miniredis this is immediate, and keys expire. On a redis-server
// it sleeps, at most for two seconds.
func (s *Server) Advance(t testing.TB, d time.Duration) {
	t.Helper()
	if s.Mini != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.now = s.now.Add(d)
		s.Mini.SetTime(s.now)
		return
	}
	if d > 2*time.Second {
		t.Fatalf("Advance(%v) on a real server: scale the test's durations down to 2s or less", d)
	}
	time.Sleep(d)
}

// Now returns the server's time.
func (s *Server) Now(t testing.TB) time.Time {
	t.Helper()
	c := redis.NewClient(s.Options())
	defer c.Close()
	now, err := c.Time(context.Background()).Result()
	if err != nil {
		t.Fatalf("TIME: %v", err)
	}
	return now
}

// MidHour waits until the current hour lasts for another 20 seconds, so that a test with windows of
// an hour or longer sees only one. It returns the server's time.
func (s *Server) MidHour(t testing.TB) time.Time {
	t.Helper()
	for {
		now := s.Now(t)
		if now.Truncate(time.Hour).Add(time.Hour).Sub(now) > 20*time.Second {
			return now
		}
		s.Advance(t, time.Second)
	}
}

// Long returns how long a test with random input should run: 2 s, or 20 s with
// REDISPATTERNS_LONG=1.
func Long() time.Duration {
	if os.Getenv("REDISPATTERNS_LONG") == "1" {
		return 20 * time.Second
	}
	return 2 * time.Second
}

// Slow skips a test that takes seconds, unless REDISPATTERNS_SLOW=1. This keeps a first
// "go test ./..." short. CI sets the variable for every server. Whoever asks for the long or the large
// tests gets the slow ones too, because many of those are slow.
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv("REDISPATTERNS_SLOW") != "1" && os.Getenv("REDISPATTERNS_LONG") != "1" && !Large() {
		t.Skip("slow: set REDISPATTERNS_SLOW=1")
	}
}

// Large reports whether tests run that need gigabytes of memory or many minutes:
// REDISPATTERNS_LARGE=1.
func Large() bool { return os.Getenv("REDISPATTERNS_LARGE") == "1" }

// ID returns a random name, for tests that share a server.
func ID() string { return rand.Text() }

// Patience is how long to wait for a condition, even on a busy machine.
const Patience = time.Minute

// Eventually waits until condition returns true. It fails the test after Patience.
func Eventually(t testing.TB, condition func() bool, what string, args ...any) {
	t.Helper()
	for deadline := time.Now().Add(Patience); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("still not: "+what, args...)
		}
	}
}

var missing sync.Once

func needBinary(t testing.TB) {
	t.Helper()
	_, err := exec.LookPath("redis-server")
	switch {
	case err == nil:
	case os.Getenv("CI") == "true" && os.Getenv(addrEnv) == "":
		t.Fatal("redis-server is not on PATH, and CI=true does not let the tests on real Redis be skipped")
	default:
		missing.Do(func() { fmt.Println("SKIPPED: redis-server is not on PATH, so no test that needs one of its own runs") })
		t.Skip("redis-server is not on PATH")
	}
}
