package connect_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/connect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// oneAddress makes a miniredis act as the two servers behind one address. Connections that were opened
// before failOver lead to a replica afterwards. ECHO replies with the role.
type oneAddress struct {
	mu        sync.Mutex
	demoted   map[*server.Peer]bool
	questions int
}

func newOneAddress(t *testing.T, s *redistest.Server) *oneAddress {
	require.NoError(t, s.Client(t).Ping(t.Context()).Err()) // The first connection starts the server.
	a := &oneAddress{demoted: map[*server.Peer]bool{}}
	s.Mini.Server().SetPreHook(func(peer *server.Peer, command string, args ...string) bool {
		a.mu.Lock()
		role := "master"
		_, isOpen := a.demoted[peer]
		if a.demoted[peer] {
			role = "replica"
		} else {
			a.demoted[peer] = false
		}
		isQuestion := command == "HELLO" && isOpen
		if isQuestion {
			a.questions++
		}
		a.mu.Unlock()
		assert.False(t, command == "HELLO" && len(args) == 0, "a bare HELLO switches Dragonfly to RESP2")
		switch {
		case isQuestion:
			peer.WriteStrings([]string{"role", role})
		case command == "ECHO":
			peer.WriteBulk(role)
		default:
			return false
		}
		return true
	})
	return a
}

func (a *oneAddress) failOver() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for peer := range a.demoted {
		a.demoted[peer] = true
	}
}

func (a *oneAddress) count() (connections, questions int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.demoted), a.questions
}

// watched returns a client with the settings of Connect, whose server is the given time away.
func watched(t *testing.T, s *redistest.Server, latency time.Duration, set ...func(*redis.Options)) *redis.Client {
	network := s.Network(t)
	network.SetLatency(latency)
	rdb := network.Client(t, append(set, func(o *redis.Options) {
		o.ContextTimeoutEnabled, o.PipelinePoolSize, o.ConnMaxIdleTime = true, -1, 30*time.Second
		o.PoolSize = 1000 // go-redis shares the timers of a full pool between synctest bubbles, which crashes.
	})...)
	connect.LeaveDemoted(rdb, connect.RoleRound, 4*latency) // as long as a handshake takes
	return rdb
}

// together calls fn in n goroutines, and waits for them.
func together(n int, fn func()) {
	var all sync.WaitGroup
	for range n {
		all.Go(fn)
	}
	all.Wait()
}

func TestReaderLeavesADemotedPrimaryWithinAMinute(t *testing.T) {
	t.Parallel()
	const latency = 200 * time.Millisecond // keeps a minute of a tight loop cheap
	for name, load := range map[string]struct {
		before, after int // concurrent callers; if they increase, old and new connections are mixed
		pause         time.Duration
		fifo          bool
	}{
		"a tight loop":            {before: 1, after: 1},
		"tight loops":             {before: 6, after: 6},
		"rare calls":              {before: 1, after: 1, pause: 7 * time.Second},
		"bursts":                  {before: 6, after: 6, pause: 3 * time.Second},
		"after a burst":           {before: 12, after: 1},
		"old and new connections": {before: 2, after: 6},
		"old and new, in bursts":  {before: 2, after: 6, pause: 3 * time.Second},
		"a rotating pool":         {before: 12, after: 1, fifo: true},
		"a busy rotating pool":    {before: 12, after: 6, fifo: true},
		"a growing rotating pool": {before: 2, after: 6, fifo: true},
	} {
		t.Run(name, func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				address, ctx := newOneAddress(t, s), t.Context()
				rdb := watched(t, s, latency, func(o *redis.Options) { o.PoolFIFO = load.fifo })
				together(load.before, func() { assert.NoError(t, rdb.Echo(ctx, "").Err()) })
				address.failOver()

				var stale atomic.Int32
				began := time.Now()
				together(load.after, func() {
					for ; time.Since(began) < 70*time.Second; time.Sleep(load.pause) {
						role, err := rdb.Echo(ctx, "").Result()
						assert.NoError(t, err)
						if role != "master" {
							stale.Add(1)
							assert.Less(t, time.Since(began), time.Minute, "a stale read")
						}
					}
				})
				time.Sleep(time.Minute) // A question may still be under way.
				require.Positive(t, stale.Load(), "the failover has left old connections")
			})
		})
	}
}

func TestWorkingConnectionStaysOpen(t *testing.T) {
	t.Parallel()
	for _, latency := range []time.Duration{time.Millisecond, 20 * time.Millisecond, 120 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(latency.String(), func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				address, rdb := newOneAddress(t, s), watched(t, s, latency)
				require.NoError(t, rdb.Ping(t.Context()).Err())
				for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(time.Second) {
					ctx, cancel := context.WithTimeout(t.Context(), 3*latency)
					require.NoError(t, rdb.Ping(ctx).Err())
					cancel()
				}
				time.Sleep(time.Hour) // An idle client asks nothing.
				connections, questions := address.count()
				require.Equal(t, 1, connections)
				require.InDelta(t, 12, questions, 1)
			})
		})
	}
}

func TestCallerWithoutTimeToSpareIsNotDelayed(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		address, rdb := newOneAddress(t, s), watched(t, s, 300*time.Millisecond)
		require.NoError(t, rdb.Ping(t.Context()).Err())
		time.Sleep(connect.RoleRound)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		require.NoError(t, rdb.Ping(ctx).Err())
		require.NoError(t, ctx.Err())
		_, questions := address.count()
		require.Zero(t, questions)
	})
}

func TestRoundChecksEachConnectionOfARotatingPoolOnce(t *testing.T) {
	t.Parallel()
	const size = 40
	for _, callers := range []int{1, 20} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			address, ctx := newOneAddress(t, s), t.Context()
			rdb := watched(t, s, 10*time.Millisecond, func(o *redis.Options) { o.PoolFIFO = true })
			redistest.FillPool(t, rdb, size)
			round := func() (connections, questions int) {
				time.Sleep(connect.RoleRound)
				_, before := address.count()
				for range 4 {
					together(callers, func() { assert.NoError(t, rdb.Ping(ctx).Err()) })
				}
				redistest.Sleep(time.Second)
				connections, after := address.count()
				return connections, after - before
			}
			connections, questions := round()
			require.GreaterOrEqual(t, questions, size/2)
			require.LessOrEqual(t, questions, connections)
			address.failOver()
			connections, questions = round()
			require.LessOrEqual(t, questions, 4*connections, "one for each closed connection, and four for each that is open")
			together(size, func() { assert.Equal(t, "master", rdb.Echo(ctx, "").Val()) })
			redistest.Sleep(time.Second)
		})
	}
}

// Redis answers a call after a pause, and pauses again before the check.
func TestFinishedCallIsNotHeldBackByAPause(t *testing.T) {
	t.Parallel()
	const latency, pause = time.Millisecond, 4 * time.Second
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		rdb, ctx := watched(t, s, latency), t.Context()
		require.NoError(t, rdb.Ping(ctx).Err())
		rdb.AddHook(slowReplies{delay: pause})
		for _, limit := range []time.Duration{8*latency + connect.RoleSlack, 16*latency + 3*connect.RoleSlack} {
			time.Sleep(connect.RoleRound)
			began := time.Now()
			require.NoError(t, rdb.Ping(ctx).Err())
			require.Equal(t, limit, time.Since(began)-pause-latency)
		}
		redistest.Sleep(connect.RoleRound)
	})
}

// slowReplies is a hook that delays the reply to every command, including HELLO.
type slowReplies struct {
	redistest.AroundCommand
	delay time.Duration
}

func (s slowReplies) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		defer time.Sleep(s.delay)
		return next(ctx, cmd)
	}
}

// As with Batch, there are more calls than connections.
func TestCallsAfterTheLastQuestionCostNothing(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		address, rdb, ctx := newOneAddress(t, s), watched(t, s, time.Millisecond), t.Context()
		require.NoError(t, rdb.Ping(ctx).Err())
		rdb.AddHook(redistest.Around(func(cmds []redis.Cmder, send func() error) error {
			switch cmds[0].Name() {
			case "hello":
				return send()
			case "time":
				<-ctx.Done()
			}
			return nil
		}))
		for range 3 {
			go rdb.Time(ctx)
		}
		ping := redis.NewCmd(ctx, "ping")
		call := func() error { return rdb.Process(ctx, ping) }
		redistest.Sleep(time.Second)
		unwatched := redistest.Allocs(t, call)
		for round := 1; round <= 2; round++ {
			time.Sleep(connect.RoleRound)
			require.NoError(t, call())
			require.Equal(t, unwatched, redistest.Allocs(t, call))
			_, questions := address.count()
			require.Equal(t, round, questions)
		}
	})
}

func TestRoleWatchLogs(t *testing.T) {
	log := redistest.CaptureLog(t)
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		address, rdb, ctx := newOneAddress(t, s), watched(t, s, time.Millisecond), t.Context()
		together(4, func() { assert.NoError(t, rdb.Ping(ctx).Err()) })
		address.failOver()
		time.Sleep(connect.RoleRound)
		require.NoError(t, rdb.Ping(ctx).Err())
		time.Sleep(connect.RoleRound)

		rdb.AddHook(refuseQuestions{})
		require.NoError(t, rdb.Ping(ctx).Err(), "the failure is not the caller's")
	})
	lines := log.Lines()
	require.Len(t, lines, 2, "four connections were closed, but the log is throttled")
	require.Contains(t, lines[0], "has become a replica")
	require.Regexp(t, "could not ask.*closed network connection", lines[1])
}

// refuseQuestions is a hook that fails each HELLO but that of a handshake.
type refuseQuestions struct{ redistest.Around }

func (refuseQuestions) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (refuseQuestions) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "hello" && cmd.NoRetry() {
			return net.ErrClosed
		}
		return next(ctx, cmd)
	}
}

// The watch relies on this order, and on Conn taking its connection from the same pool.
func TestPoolIsLastInFirstOut(t *testing.T) {
	t.Parallel()
	_, p := redistest.Own(t)
	rdb, ctx := mustConnect(t, p.Addr).(*redis.Client), t.Context()
	redistest.FillPool(t, rdb, 4)
	used := redistest.Must[int64](t)(rdb.ClientID(ctx).Result())
	for range 3 {
		conn := rdb.Conn()
		require.Equal(t, used, conn.ClientID(ctx).Val())
		require.NoError(t, conn.Close())
		require.Equal(t, used, rdb.ClientID(ctx).Val())
	}
}

// A failover is a real primary behind a proxy, and its successor. The key "server" tells them apart.
// The user "app" may only read, and is not granted HELLO or QUIT.
type failover struct {
	address   *redistest.Proxy
	old       *redis.Client
	successor string
}

func newFailover(t *testing.T, withTLS bool) failover {
	old, _ := redistest.Own(t)
	successor, process := redistest.Own(t, "--repl-diskless-sync-delay", "600")
	for name, s := range map[string]*redistest.Server{"old": old, "new": successor} {
		admin := s.Client(t)
		require.NoError(t, admin.Set(t.Context(), "server", name, 0).Err())
		require.NoError(t, admin.ACLSetUser(t.Context(), "app", "on", ">secret", "~*", "+get", "+ping").Err())
	}
	if withTLS {
		return failover{old.TLSProxy(t), old.Client(t), process.Addr}
	}
	return failover{old.Proxy(t), old.Client(t), process.Addr}
}

// run demotes the old primary, and reads until no connection leads there.
func (f failover) run(t *testing.T, rdb *redis.Client, readers int) {
	ctx := t.Context()
	redistest.FillPool(t, rdb, 2)
	f.address.Redirect(f.successor)
	redistest.FillPool(t, rdb, 4) // Old and new connections are mixed.
	host, port, _ := strings.Cut(f.successor, ":")
	require.NoError(t, f.old.Do(ctx, "replicaof", host, port).Err())

	var done atomic.Bool
	var reading sync.WaitGroup
	defer reading.Wait()
	defer done.Store(true)
	for range readers {
		reading.Go(func() {
			for !done.Load() {
				assert.NoError(t, rdb.Get(ctx, "server").Err())
			}
		})
	}
	redistest.Eventually(t, func() bool {
		clients, err := f.old.ClientList(ctx).Result()
		return err == nil && !strings.Contains(clients, "user=app")
	}, "all connections have left the old primary")
	require.Equal(t, "new", rdb.Get(ctx, "server").Val())
}

// The round is scaled down. With more readers than connections, none is idle for long.
func TestReaderLeavesARealDemotedPrimary(t *testing.T) {
	t.Parallel()
	for _, config := range []*tls.Config{nil, {InsecureSkipVerify: true}} {
		t.Run(fmt.Sprint("TLS ", config != nil), func(t *testing.T) {
			f := newFailover(t, config != nil)
			rdb := redis.NewClient(&redis.Options{
				Addr: f.address.Addr(), TLSConfig: config, Username: "app", Password: "secret",
				PoolSize: 4, PoolTimeout: redistest.Patience, ReadTimeout: redistest.Patience,
			})
			defer rdb.Close()
			connect.LeaveDemoted(rdb, 20*time.Millisecond, time.Second)
			f.run(t, rdb, 12)
		})
	}
}

func TestConnectInstallsTheWatch(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	f := newFailover(t, true)
	rdb := mustConnect(t, "rediss://app:secret@"+f.address.Addr()+"?skip_verify=true&pool_size=4").(*redis.Client)
	f.address.Delay(20 * time.Millisecond) // saves CPU time during the round
	f.run(t, rdb, 4)
}
