// Package bench compares libraries. It has the scenarios and the measurements. Package contenders
// has the libraries.
package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// A Contender is a library, or a way to use it, in a scenario. C is its configuration, and T the
// interface that the scenario uses.
type Contender[C, T any] struct {
	Name   string
	Note   string // a line below the table, such as settings
	Ref    bool   // written by hand; ratios are relative to the first one
	Merges bool   // sends commands of several goroutines together
	Floor  bool   // in lock/handoff: the lower bound for all locks
	Apart  bool   // in lock/handoff: also measured with one process for each waiter
	New    func(C) (T, error)
}

// Ours is the prefix of this library's contenders.
const Ours = "redispatterns"

// WithBatch is the suffix of those that use redispatterns.Batch.
const WithBatch = ", Batch"

// WithNewClient is the suffix of those whose client comes from redis.NewClient and so lacks
// ContextTimeoutEnabled.
const WithNewClient = ", NewClient"

// PipelinedScript names the reference for calls of Windows that run a script.
const PipelinedScript = "by hand: a script, auto-pipelined"

func (c Contender[C, T]) about() about {
	return about{name: c.Name, note: c.Note, ref: c.Ref, merges: c.Merges}
}

// Conn has the settings for a contender's connections. Size is the size of its pool.
type Conn struct {
	Addr, Username, Password string
	DB                       int
	Size                     int
}

// URL returns the settings as a URL for redispatterns.Connect.
func (c Conn) URL() string {
	u := url.URL{Scheme: "redis", Host: c.Addr, Path: fmt.Sprint("/", c.DB), RawQuery: fmt.Sprint("pool_size=", c.Size)}
	if c.Username != "" || c.Password != "" {
		u.User = url.UserPassword(c.Username, c.Password)
	}
	return u.String()
}

// ParseAddr reads host:port, or redis://user:password@host:port/db.
func ParseAddr(s string) (Conn, error) {
	if strings.Contains(s, "://") {
		u, err := url.Parse(s)
		if err != nil {
			return Conn{}, err
		}
		if u.Scheme != "redis" {
			return Conn{}, fmt.Errorf("%s:// is not measured, only redis:// is", u.Scheme)
		}
		o, err := redis.ParseURL(s)
		if err != nil {
			return Conn{}, err
		}
		return Conn{Addr: o.Addr, Username: o.Username, Password: o.Password, DB: o.DB}, nil
	}
	if _, _, err := net.SplitHostPort(s); err != nil {
		return Conn{}, errors.New("want host:port or redis://user:password@host:port/db")
	}
	return Conn{Addr: s}, nil
}

// Locker is a mutual exclusion lock library.
type Locker interface {
	// Lock waits until the caller holds the lock, or ctx is done.
	Lock(ctx context.Context, key string) (Held, error)
	io.Closer
}

// Held is a lock that the caller holds.
type Held interface {
	Unlock(ctx context.Context) error
}

// LockConfig configures a Locker.
type LockConfig struct {
	Conn
	TTL time.Duration // of a lock whose holder has died
}

// A KeyPreparer is a Locker that prepares each key before its first use.
type KeyPreparer interface {
	PrepareKey(ctx context.Context, key string) error
}

// Limiter is a rate limiter library.
type Limiter interface {
	// Allow sends an event for key and returns whether it is allowed.
	Allow(ctx context.Context, key string) (bool, error)
	io.Closer
}

// LimiterConfig allows Limit events in Period. Algorithms with bursts allow all of them at once.
type LimiterConfig struct {
	Conn
	Limit  int
	Period time.Duration
}

// SessionStore is an HTTP session library.
type SessionStore interface {
	// Handler wraps app with the library's sessions. It loads the session of the request's cookie,
	// calls app, saves changes, and responds with the body that app returns.
	Handler(app SessionApp) http.Handler
	io.Closer
}

// SessionApp handles a request with a session.
type SessionApp func(Session) (body string)

// Session is the data of a session.
type Session interface {
	Get(field string) string
	Set(field, value string)
}

// The fields of a session.
const (
	UserID   = "user_id"
	Username = "username"
	Role     = "role"
)

// SessionConfig configures a SessionStore.
type SessionConfig struct {
	Conn
	TTL time.Duration // idle time until a session expires
}

// Board is a leaderboard with the highest score first.
type Board interface {
	// Set sets a member's score and returns its new standing.
	Set(ctx context.Context, member string, score float64) (Standing, error)
	// Add adds to a member's score and returns its new standing.
	Add(ctx context.Context, member string, delta float64) (Standing, error)
	Get(ctx context.Context, member string) (Standing, error)
	Top(ctx context.Context, n int) ([]Entry, error)
	// Fill adds n members. It is not timed.
	Fill(ctx context.Context, n int, entry func(i int) Entry) error
	io.Closer
}

// Entry is a member of a board.
type Entry struct {
	Member string
	Score  float64
}

// Standing is the rank of a member.
type Standing struct {
	Rank  int64 // begins with 1
	Score float64
	Total int64 // members of the board
}

// BoardConfig configures a Board.
type BoardConfig struct {
	Conn
	Name string
}

// A Service is what an HTTP server needs to limit each request and to load its session.
type Service struct {
	Limiter  Limiter
	Sessions SessionStore
}

// ServiceConfig configures a Service.
type ServiceConfig struct {
	Limiter  LimiterConfig
	Sessions SessionConfig
}

// Contenders register themselves for a family of scenarios in an init function.
var (
	UncontendedLocks []Contender[LockConfig, Locker]
	HandoffLocks     []Contender[LockConfig, Locker]
	Windows          []Contender[LimiterConfig, Limiter] // fixed and sliding
	Buckets          []Contender[LimiterConfig, Limiter]
	SessionRequests  []Contender[SessionConfig, SessionStore] // load, change, save, renew
	SessionReads     []Contender[SessionConfig, SessionStore] // load only
	Boards           []Contender[BoardConfig, Board]
	Services         []Contender[ServiceConfig, Service]
)

// Register appends contenders to a family's list.
func Register[C, T any](family *[]Contender[C, T], c ...Contender[C, T]) {
	*family = append(*family, c...)
}
