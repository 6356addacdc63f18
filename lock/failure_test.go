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

	"github.com/google/uuid"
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

// lateSubscriber is a client whose subscriptions begin late.
type lateSubscriber struct{ redispatterns.Client }

func (c lateSubscriber) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	time.Sleep(50 * time.Millisecond)
	return c.Client.Subscribe(ctx, channels...)
}

// The message about ForceUnlock is lost, because the holder does not listen yet.
func TestForceUnlockBeforeTheSubscription(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, newLocker(t, lateSubscriber{s.Client(t)}, nil).Mutex("x"))
		require.NoError(t, locks.Mutex("x").ForceUnlock(ctx))
		began := time.Now()
		<-lease.Context(ctx).Done()
		require.Less(t, time.Since(began), 100*time.Millisecond)
	})
}

// The next holder would lose the lock if the command were repeated.
func TestForceUnlockIsNotRepeated(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		m := newLocker(t, p.Client(t), nil).Mutex(redistest.ID())
		require.NoError(t, m.ForceUnlock(ctx))
		lease := mustLock(t, m)
		p.CloseAfter(1, "evalsha")
		require.Error(t, m.ForceUnlock(ctx), "the outcome is unknown")
		require.Equal(t, 1, p.Hits())
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
	})
}

// A release that finds no lock is a loss, unless an earlier attempt may have been executed.
func TestReleaseAfterUnknownOutcome(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		m := newLocker(t, p.Client(t), nil).Mutex(redistest.ID())
		require.NoError(t, mustLock(t, m).Release(ctx))
		lease := mustLock(t, m)
		p.CloseAfter(1000, "evalsha")
		require.Error(t, lease.Release(ctx))
		require.False(t, lease.Held())
		p.CloseAfter(0)
		require.NoError(t, lease.Release(ctx))
		require.NoError(t, lease.Release(ctx))
	})
}

// The lock is acquired, but the reply comes after the end of the context or of the TTL.
func TestLateReply(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ttl, timeout time.Duration
		want         error
	}{{time.Hour, 30 * time.Millisecond, context.DeadlineExceeded}, {20 * time.Millisecond, time.Hour, lock.ErrLost}} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			locks := newLocker(t, &between{s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
				err := send()
				time.Sleep(50 * time.Millisecond)
				return err
			}}, &lock.Options{TTL: c.ttl})
			for kind, acquire := range kinds(locks, "x") {
				lease, err := acquire(short(t, c.timeout))
				require.Nil(t, lease)
				require.ErrorIs(t, err, c.want, kind)
				require.NotErrorIs(t, err, lock.ErrNotAcquired, kind)
				redistest.Sleep(2 * time.Second)
				require.False(t, s.Mini.Exists("lock:x"), kind)
			}
		})
	}
}

func TestContextEndedBeforeCall(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, _ *lock.Locker) {
		c := s.Client(t)
		locks, n := newLocker(t, c, nil), redistest.Count(c)
		ended, cancel := context.WithCancel(ctx)
		cancel()
		for range 100 {
			ops := operations(locks, "x")
			delete(ops, "Mutex.Release") // It works even then.
			for op, run := range ops {
				err := run(ended)
				require.ErrorIs(t, err, context.Canceled, op)
				require.NotErrorIs(t, err, lock.ErrNotAcquired, op)
			}
		}
		redistest.Sleep(time.Second)
		require.Empty(t, n.Commands())
	})
}

// The context ends at the moment of the acquisition.
func TestNoLeaseAfterEndOfContext(t *testing.T) {
	t.Parallel()
	for _, waits := range []bool{false, true} {
		// An errgroup passes on why another goroutine has failed.
		for _, cause := range []error{nil, lock.ErrNotAcquired, lock.ErrLost, down(ctx)} {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				ctx, cancel := context.WithCancelCause(ctx)
				locks := newLocker(t, &between{s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
					err := send()
					if value, _ := s.Mini.Get("lock:x"); value != "" && value != "another" {
						cancel(cause)
					}
					return err
				}}, nil)
				if waits {
					require.NoError(t, s.Mini.Set("lock:x", "another"))
					s.Mini.SetTTL("lock:x", time.Millisecond)
				}
				lease, err := locks.Mutex("x").Lock(ctx)
				require.ErrorIs(t, err, context.Canceled)
				require.Nil(t, lease)
				redistest.Sleep(time.Second)
				require.False(t, s.Mini.Exists("lock:x"), "%v", cause)
			})
		}
	}
}

// An impatient context ends when it is asked for the nth time.
type impatient struct {
	context.Context
	cancel context.CancelFunc
	n      atomic.Int32
}

func (c *impatient) Err() error {
	if c.n.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context.Err()
}

// The lock is released while the caller waits, and the context ends at any time.
func TestNothingIsHeldAfterEndOfContext(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		other, m := newLocker(t, s.Client(t), nil).Mutex("x"), locks.Mutex("x")
		for kind, acquire := range map[string]lock.AcquireFunc{
			"Lock": m.Lock, "RLock": locks.RWMutex("x").RLock, "All": lock.All(m, locks.Mutex("y")), "Majority": lock.Majority(m),
		} {
			for n := range int32(30) {
				held := mustLock(t, other)
				time.AfterFunc(20*time.Millisecond, func() { _ = held.Release(ctx) })
				ctx := &impatient{}
				ctx.Context, ctx.cancel = context.WithCancel(context.Background())
				ctx.n.Store(n)
				lease, err := acquire(ctx)
				if err == nil {
					require.NoError(t, lease.Release(context.Background()))
				}
				redistest.Sleep(3 * time.Second)
				require.False(t, s.Mini.Exists("lock:x"), "%s, %d: %v", kind, n, err)
				ctx.cancel()
			}
		}
	})
}

// A caller that holds a lock waits for another one. Its context ends when its lease has just expired.
func TestWaitEndsWithOuterLease(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		locks := newLocker(t, &between{s.Client(t), func(_ context.Context, cmd redis.Cmder, send func() error) error {
			err := send()
			if cmd.Args()[1] == "lock:a" {
				redistest.Sleep(950 * time.Millisecond) // so that the lease expires before it has a timer
			}
			return err
		}}, &lock.Options{TTL: time.Second, NoRenew: true})
		require.NoError(t, s.Mini.Set("lock:b", "another"))
		outer := mustLock(t, locks.Mutex("a"))
		ctx, cancel := context.WithDeadline(ctx, outer.Deadline())
		defer cancel()
		_, err := locks.Mutex("b").Lock(outer.Context(ctx))
		require.ErrorIs(t, err, lock.ErrNotAcquired)
	})
}

func TestOuterLeaseIsLostDuringWait(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		a, b := locks.Mutex("a"), locks.Mutex("b")
		outer := mustLock(t, a)
		mustLock(t, b)
		time.AfterFunc(time.Second, func() { _ = a.ForceUnlock(ctx) })
		_, err := b.Lock(outer.Context(ctx))
		require.ErrorIs(t, err, lock.ErrLost)
		require.ErrorIs(t, err, lock.ErrNotAcquired)
	})
}

// between is a client with f before its network. It passes each command to f, which sends it.
type between struct {
	redispatterns.Client
	f func(ctx context.Context, cmd redis.Cmder, send func() error) error
}

func (b *between) Process(ctx context.Context, cmd redis.Cmder) error {
	return b.f(ctx, cmd, func() error { return b.Client.Process(ctx, cmd) })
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

// isOutage requires an error that names the outage. It must not look like a result of a working
// Redis, or like the end of the caller's context.
func isOutage(t *testing.T, err error, outage, op string) {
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
				isOutage(t, run(ctx), outage, op)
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
				isOutage(t, <-got, outage, "Lock")
			}
			require.InDelta(t, 10*time.Second, time.Since(began), float64(3*time.Second), "all at once")
			c.fault.Store(nil)
			require.NoError(t, lease.Release(ctx))
		})
	}
}

// The context of a request often ends while its lock is being released.
func TestReleaseContinuesAfterEndOfContext(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		c.fault.Store(&down)
		require.ErrorIs(t, lease.Release(short(t, 50*time.Millisecond)), context.DeadlineExceeded)
		c.fault.Store(nil)
		redistest.Sleep(time.Second)
		mustLock(t, sound.Mutex("x"))
		require.NoError(t, lease.Release(ctx))
	})
}

func TestReleaseAfterLossNamesOutage(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		c.fault.Store(&down)
		<-lease.Context(ctx).Done()
		for range 2 {
			err := lease.Release(ctx)
			require.ErrorIs(t, err, lock.ErrLost)
			require.ErrorIs(t, err, syscall.ECONNREFUSED)
			redistest.OneLine(t, err)
		}
	})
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
	isLeft(t, time.Minute, c.PTTL(ctx, key("x")).Val())
	require.NoError(t, lease.Release(ctx))
	require.NoError(t, (<-got).Release(ctx))
	_, err = locks.Mutex("x").TryLock(ctx)
	require.ErrorContains(t, err, "OOM")
}

// Cleaning up must not pile up goroutines while Redis hangs.
func TestCleanUpsAreLimited(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
		c.fault.Store(&silent)
		for range 300 {
			_, err := locks.Mutex(uuid.NewString()).TryLock(short(t, time.Millisecond))
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.LessOrEqual(t, c.running.Load(), int32(100))
	})
}

// Time in a bubble of package synctest stops while a goroutine waits for a sync.Mutex.
func TestConcurrentReleasesInBubble(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		lease := mustLock(t, newLocker(t, &between{s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			time.Sleep(100 * time.Millisecond)
			return send()
		}}, nil).Mutex("x"))
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { require.NoError(t, lease.Release(ctx)) })
		}
		both.Wait()
	})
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
			isLeft(t, time.Hour, s.Client(t).PTTL(ctx, key(name)).Val(), kind)
			require.NoError(t, lease.Release(ctx), kind)
			r.take()
		}
	})
}

// late is a client that sends the first request 150 ms after its caller has given up.
func late(c *redis.Client) redispatterns.Client {
	var delayed atomic.Bool
	return &between{c, func(ctx context.Context, cmd redis.Cmder, send func() error) error {
		if delayed.Swap(true) {
			return send()
		}
		again := redis.NewCmd(context.WithoutCancel(ctx), slices.Clone(cmd.Args())...)
		context.AfterFunc(ctx, func() {
			time.Sleep(150 * time.Millisecond)
			_ = c.Process(context.WithoutCancel(ctx), again)
		})
		<-ctx.Done()
		cmd.SetErr(os.ErrDeadlineExceeded)
		return os.ErrDeadlineExceeded
	}}
}

func TestLateAcquisitionIsReleased(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		_, err := newLocker(t, late(s.Client(t)), &lock.Options{TTL: time.Hour}).Mutex("x").TryLock(short(t, 50*time.Millisecond))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		redistest.Sleep(200 * time.Millisecond)
		require.True(t, s.Mini.Exists("lock:x"), "the request has arrived after the clean-up")
		redistest.Sleep(2 * time.Second)
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

func TestLateAdoptionIsUndone(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		m := newLocker(t, late(s.Client(t)), nil).Mutex("x")
		_, err := m.Adopt(short(t, 50*time.Millisecond), lease.Token())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		redistest.Sleep(3 * time.Second)
		require.Equal(t, lease.Token(), owner(t, s.Client(t), "x"))
		must(t)(m.Adopt(ctx, lease.Token()))
	})
}

// The reply to Extend arrives after the end of the lease.
func TestLateExtensionIsReleased(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var slow atomic.Bool
		lease := mustLock(t, newLocker(t, &between{s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			err := send()
			if slow.Load() {
				time.Sleep(3 * time.Second)
			}
			return err
		}}, &lock.Options{TTL: 2 * time.Second, NoRenew: true}).Mutex("x"))
		slow.Store(true)
		require.Error(t, lease.Extend(ctx, time.Hour))
		slow.Store(false)
		redistest.Sleep(5 * time.Second)
		require.False(t, s.Mini.Exists("lock:x"), "it would be held for an hour for nobody")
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

// Redis fails while a caller that holds one lock waits for another.
func TestOuterLeaseIsLostInAnOutage(t *testing.T) {
	t.Parallel()
	for outage, fault := range outages {
		breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
			mustLock(t, sound.Mutex("b"))
			outer := mustLock(t, locks.Mutex("a"))
			time.AfterFunc(5*time.Second, func() { c.fault.Store(fault) })
			_, err := locks.Mutex("b").Lock(outer.Context(ctx))
			require.ErrorIs(t, err, context.Canceled, outage)
			require.NotErrorIs(t, err, lock.ErrNotAcquired, "%s: nobody knows if it is held", outage)
		})
	}
}

// Callers of a busy lock give up while Redis hangs. Closing the Locker does not take longer for each of them.
func TestCloseAfterManyGaveUpInAnOutage(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
		mustLock(t, others.Mutex("x"))
		go func() { _, _ = locks.Mutex("x").Lock(ctx) }()
		redistest.Sleep(100 * time.Millisecond)
		c.fault.Store(&silent)
		var all sync.WaitGroup
		for range 100 {
			for range 50 {
				all.Go(func() { _, _ = lock.Within(200*time.Millisecond, locks.Mutex("x").Lock)(ctx) })
			}
			redistest.Sleep(100 * time.Millisecond)
		}
		all.Wait()
		began := time.Now()
		require.NoError(t, locks.Close())
		require.LessOrEqual(t, time.Since(began), 8*time.Second)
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

func TestCloseDuringAnAdoption(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		lease := mustLock(t, others.Mutex("x"))
		var locks *lock.Locker
		locks = newLocker(t, &between{s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			err := send()
			_ = locks.Close()
			return err
		}}, nil)
		_, err := locks.Mutex("x").Adopt(ctx, lease.Token())
		require.ErrorIs(t, err, lock.ErrClosed)
		must(t)(others.Mutex("x").Adopt(ctx, lease.Token()))
	})
}
