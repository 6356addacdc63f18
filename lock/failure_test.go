package lock_test

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// faults are the ways in which a reply does not arrive.
var faults = map[string]func(p *redistest.Proxy, n int){
	"dropped": func(p *redistest.Proxy, n int) { p.DropReplies(n, "set", "evalsha", "eval") },
	"closed":  func(p *redistest.Proxy, n int) { p.CloseAfter(n, "set", "evalsha", "eval") },
}

func TestLostReply(t *testing.T) {
	t.Parallel()
	for fault, lose := range faults {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			redistest.Run(t, func(t *testing.T, s *redistest.Server) {
				p, direct, name := s.Proxy(t), s.Client(t), redistest.ID()
				locks := newLocker(t, p.Client(t), nil)
				everything(t, locks, redistest.ID()) // loads the scripts
				lost := func(op string, err func() error) {
					t.Helper()
					lose(p, 1)
					require.NoError(t, err(), op)
					require.Equal(t, 1, p.Hits(), op)
				}
				var lease *lock.Lease
				acquire := func(acquire lock.AcquireFunc) func() error {
					return func() (err error) { lease, err = acquire(ctx); return err }
				}
				for kind, from := range kinds(locks, name) {
					lost(kind, acquire(from))
					lost("Extend", func() error { return lease.Extend(ctx, time.Minute) })
					if kind == "mutex" {
						lost("Fence", func() error { _, err := lease.Fence(ctx); return err })
						token := lease.Token()
						lost("Adopt", acquire(func(ctx context.Context) (*lock.Lease, error) { return locks.Mutex(name).Adopt(ctx, token) }))
					}
					lost("Release", func() error { return lease.Release(ctx) })
					require.Empty(t, owner(t, direct, name))
				}
				once := locks.Once("report", time.Minute)
				lost("Once", func() error {
					called, err := once.Do(ctx, name, func(context.Context) error { return nil })
					require.True(t, called)
					return err
				})
				_, err := once.Do(ctx, name+"2", func(context.Context) error { lose(p, 1); return nil })
				require.NoError(t, err)
				require.Equal(t, "done", direct.Get(ctx, onceKey("report", name+"2")).Val())
			})
		})
	}
}

// The lock is acquired, but the reply comes after the end of the context or of the TTL.
func TestLateReply(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ttl, timeout time.Duration
		want         error
	}{{time.Hour, 30 * time.Millisecond, context.DeadlineExceeded}, {20 * time.Millisecond, time.Hour, lock.ErrLost}} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			locks := newLocker(t, between(t, s.Client(t), delayReply(50*time.Millisecond)), &lock.Options{TTL: c.ttl})
			for kind, acquire := range kinds(locks, "x") {
				acquired := make(chan bool, 1)
				time.AfterFunc(10*time.Millisecond, func() { acquired <- s.Mini.Exists("lock:x") })
				lease, err := acquire(short(t, c.timeout))
				require.True(t, <-acquired, kind)
				require.Nil(t, lease)
				require.ErrorIs(t, err, c.want, kind)
				require.NotErrorIs(t, err, lock.ErrNotAcquired, kind)
				redistest.Sleep(2 * time.Second)
				require.False(t, s.Mini.Exists("lock:x"), kind)
			}
		})
	}
}

// breakable is a client whose network can fail.
type breakable struct {
	redispatterns.Client
	fault   atomic.Pointer[func(context.Context) error] // nil if it works
	running atomic.Int32
}

// A reply is an error of Redis.
type reply string

func (r reply) Error() string { return string(r) }
func (r reply) RedisError()   {}

// The faults of a breakable.
var (
	down   = func(context.Context) error { return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED} }
	broken = func(context.Context) error { return reply("ERR out of order") }
	silent = func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	outages = map[string]*func(context.Context) error{ // by a part of the error
		"connection refused": &down, "out of order": &broken, "Redis within": &silent,
	}
)

func (b *breakable) Process(ctx context.Context, cmd redis.Cmder) error {
	b.running.Add(1)
	defer b.running.Add(-1)
	if fault := b.fault.Load(); fault != nil {
		cmd.SetErr((*fault)(ctx))
		return cmd.Err()
	}
	return b.Client.Process(ctx, cmd)
}

func (b *breakable) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	if fault := b.fault.Load(); fault != nil {
		return nil, (*fault)(ctx)
	}
	return b.Client.Pipelined(ctx, fn)
}

// breaking runs fn in virtual time, with a Locker whose network can fail and another whose network
// does not.
func breaking(t *testing.T, fn func(t *testing.T, c *breakable, locks, sound *lock.Locker)) {
	t.Helper()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, sound *lock.Locker) {
		c := &breakable{Client: s.Client(t)}
		defer c.fault.Store(nil)
		fn(t, c, newLocker(t, c, nil), sound)
	})
}

// requireOutage requires an error that names the outage. It must not look like a result of a working
// Redis, or like the end of the caller's context.
func requireOutage(t *testing.T, err error, outage, op string) {
	t.Helper()
	require.ErrorContains(t, err, outage, op)
	for _, not := range []error{lock.ErrNotAcquired, lock.ErrLost, redis.Nil, context.DeadlineExceeded, context.Canceled} {
		require.NotErrorIs(t, err, not, op)
	}
	redistest.OneLine(t, err)
}

func TestCallsDuringOutage(t *testing.T) {
	t.Parallel()
	for outage, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
			ops := operations(locks, "x")
			delete(ops, "Majority") // see TestMajorityWhileServersFail
			for _, op := range []string{"Extend", "Fence", "Release"} {
				lease := mustLock(t, locks.Mutex(op))
				require.NoError(t, lease.Extend(ctx, time.Hour))
				ops[op] = func(ctx context.Context) error { return lease.Extend(ctx, time.Hour) }
				if op == "Fence" {
					ops[op] = func(ctx context.Context) error { _, err := lease.Fence(ctx); return err }
				} else if op == "Release" {
					ops[op] = lease.Release
				}
			}
			c.fault.Store(fault)
			for op, run := range ops {
				began := time.Now()
				if op != "Release" {
					err := run(short(t, 100*time.Millisecond))
					require.LessOrEqual(t, time.Since(began), 100*time.Millisecond, op)
					require.Error(t, err, op)
					require.NotErrorIs(t, err, lock.ErrNotAcquired, op)
					if fault == &silent {
						require.ErrorIs(t, err, context.DeadlineExceeded, op)
					}
				}
				began = time.Now()
				requireOutage(t, run(ctx), outage, op)
				require.LessOrEqual(t, time.Since(began), 10*time.Second, "%s returns within the TTL", op)
			}
		})
	}
}

func TestWaitDuringOutage(t *testing.T) {
	t.Parallel()
	for outage, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
			const waiters = 30
			m, got := locks.Mutex("x"), make(chan error, waiters)
			wait := func() {
				for range waiters {
					go func() { got <- lock.Do(ctx, m.Lock, func(context.Context, *lock.Lease) error { return nil }) }()
				}
				redistest.Sleep(time.Second)
				c.fault.Store(fault)
			}
			lease := mustLock(t, sound.Mutex("x"))
			wait()
			redistest.Sleep(5 * time.Second)
			c.fault.Store(nil)
			redistest.Sleep(2 * time.Second)
			require.NoError(t, lease.Release(ctx))
			for range waiters {
				require.NoError(t, <-got, "the outage was shorter than the TTL")
			}

			lease = mustLock(t, sound.Mutex("x"))
			go func() { _, err := m.Lock(short(t, 6*time.Second)); got <- err }()
			wait()
			began, err := time.Now(), <-got
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.NotErrorIs(t, err, lock.ErrNotAcquired, "nobody knows if it is held")
			for range waiters {
				requireOutage(t, <-got, outage, "Lock")
			}
			require.InDelta(t, 10*time.Second, time.Since(began), float64(3*time.Second), "all at once")
			c.fault.Store(nil)
			require.NoError(t, lease.Release(ctx))
		})
	}
}

// A server without free memory refuses new locks. Those that are held work as before.
func TestFullMemory(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c := s.Client(t)
	locks := newLocker(t, c, nil)
	lease := mustLock(t, locks.Mutex("x"))
	got := waiting(t, c, newLocker(t, c, nil).Mutex("x").Lock, "x", 1)
	called, err := locks.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error {
		return c.ConfigSet(ctx, "maxmemory", "1").Err()
	})
	require.NoError(t, err)
	require.True(t, called)
	require.Equal(t, "done", c.Get(ctx, onceKey("report", "1")).Val())

	require.NoError(t, lease.Extend(ctx, time.Minute))
	lease = must(t)(locks.Mutex("x").Adopt(ctx, lease.Token()))
	requireTTL(t, time.Minute, c.PTTL(ctx, key("x")).Val())
	require.NoError(t, lease.Release(ctx))
	require.NoError(t, (<-got).Release(ctx))
	_, err = locks.Mutex("x").TryLock(ctx)
	require.ErrorContains(t, err, "OOM")
}

// recording keeps what a client has sent, so that a test can send it again later.
type recording struct {
	redispatterns.Client
	mu   sync.Mutex
	sent [][]any
}

func (r *recording) Process(ctx context.Context, cmd redis.Cmder) error {
	r.mu.Lock()
	r.sent = append(r.sent, slices.Clone(cmd.Args()))
	r.mu.Unlock()
	return r.Client.Process(ctx, cmd)
}

// take returns a function for each request so far, which sends it again.
func (r *recording) take() (again []func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, args := range r.sent {
		again = append(again, func() { _ = r.Client.Process(ctx, redis.NewCmd(ctx, args...)) })
	}
	r.sent = nil
	return again
}

// Every request of a wait arrives once more after its end. Then there must not be two holders, and a
// lock that no caller wants must soon be free.
func TestLateRequestsOfWait(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"mutex", "permit"} {
		virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
			r := &recording{Client: s.Client(t)}
			other := others.Mutex("x")
			lease := mustLock(t, other)
			got := waiting(t, s.Client(t), kinds(newLocker(t, r, nil), "x")[kind], "x", 1)
			redistest.Sleep(time.Second)
			require.NoError(t, lease.Release(ctx))
			next := <-got
			require.NoError(t, next.Extend(ctx, 3*time.Second))
			require.NoError(t, next.Release(ctx))
			requests := r.take()
			require.Greater(t, len(requests), 3)
			for i, again := range requests {
				lease = must(t)(other.Lock(ctx))
				again()
				require.Equal(t, lease.Token(), owner(t, s.Client(t), "x"), "%s, request %d", kind, i)
				require.NoError(t, lease.Release(ctx))
				for range 2 { // after a late request for a place in the queue, and then for the lock
					began := time.Now()
					require.NoError(t, must(t)(other.Lock(ctx)).Release(ctx))
					require.LessOrEqual(t, time.Since(began), 2*time.Second, "%s, request %d", kind, i)
					again()
				}
			}
		})
	}
}

func TestLateRequestsShortenNothing(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		r, name := &recording{Client: s.Client(t)}, redistest.ID()
		locks := newLocker(t, r, &lock.Options{NoRenew: true})
		acquisitions := kinds(locks, name)
		acquisitions["adopted"] = func(ctx context.Context) (*lock.Lease, error) {
			return locks.Mutex(name).Adopt(ctx, mustLock(t, locks.Mutex(name)).Token())
		}
		for kind, acquire := range acquisitions {
			lease := must(t)(acquire(ctx))
			requests := r.take()
			require.NoError(t, lease.Extend(ctx, time.Hour), kind)
			for _, again := range requests {
				again()
			}
			requireTTL(t, time.Hour, s.Client(t).PTTL(ctx, key(name)).Val(), kind)
			require.NoError(t, lease.Release(ctx), kind)
			r.take()
		}
	})
}

// late is a client that sends the first request 150 ms after its caller has given up.
func late(t *testing.T, c *redis.Client) redispatterns.Client {
	var delayed atomic.Bool
	isFirst := func(context.Context, redis.Cmder) bool { return !delayed.Swap(true) }
	return betweenIf(t, c, isFirst, func(ctx context.Context, cmd redis.Cmder, _ func() error) error {
		again := redis.NewCmd(context.WithoutCancel(ctx), slices.Clone(cmd.Args())...)
		context.AfterFunc(ctx, func() {
			time.Sleep(150 * time.Millisecond)
			_ = c.Process(context.WithoutCancel(ctx), again)
		})
		<-ctx.Done()
		cmd.SetErr(os.ErrDeadlineExceeded)
		return os.ErrDeadlineExceeded
	})
}

// Redis refuses new connections for a moment. The lock is still held.
func TestRefusedConnectionIsNoLoss(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var mu sync.Mutex
		var conns []net.Conn
		c := s.Client(t, func(o *redis.Options) {
			dial := o.Dialer
			o.Password, o.ContextTimeoutEnabled = "old", true
			o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := dial(ctx, network, addr)
				mu.Lock()
				defer mu.Unlock()
				conns = append(conns, conn)
				return conn, err
			}
		})
		s.Mini.RequireAuth("old")
		lease := mustLock(t, newLocker(t, c, nil).Mutex("x"))
		held := lease.Context(ctx)
		redistest.Sleep(time.Second)
		s.Mini.RequireAuth("new")
		mu.Lock()
		for _, conn := range conns {
			_ = conn.Close()
		}
		mu.Unlock()
		redistest.Sleep(7 * time.Second)
		require.True(t, s.Mini.Exists("lock:x"))
		require.NoError(t, context.Cause(held), "the TTL is 10 seconds")
		s.Mini.RequireAuth("old")
		redistest.Sleep(time.Minute)
		require.NoError(t, context.Cause(held))
	})
}

// Redis hangs, so nobody knows whether the lock is still held.
func TestNewCallersInAnOutage(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
		mustLock(t, others.Mutex("x"))
		go func() { _, _ = locks.Mutex("x").Lock(ctx) }()
		redistest.Sleep(1500 * time.Millisecond)
		c.fault.Store(&silent)
		for range 30 {
			_, err := lock.Within(100*time.Millisecond, locks.Mutex("x").Lock)(ctx)
			require.Error(t, err)
			require.NotErrorIs(t, err, lock.ErrNotAcquired)
		}
	})
}
