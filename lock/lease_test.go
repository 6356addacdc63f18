package lock_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestLeaseIsRenewed(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{10 * time.Second, time.Hour} {
		virtual(t, &lock.Options{TTL: ttl}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			for kind, acquire := range kinds(locks, "x") {
				first := mustLock(t, locks.Mutex("x"))
				got := waiting(t, s.Client(t), acquire, "x", 1)
				require.NoError(t, first.Release(ctx))
				lease := <-got
				held := lease.Context(ctx)
				for range 30 {
					redistest.Sleep(ttl/10 + time.Millisecond)
					require.NoError(t, held.Err(), kind)
					require.Greater(t, s.Mini.TTL("lock:x"), ttl*6/10, kind)
					require.WithinDuration(t, time.Now().Add(s.Mini.TTL("lock:x")), lease.Deadline(), ttl/50, kind)
				}
				require.NoError(t, lease.Release(ctx))
				require.Equal(t, context.Canceled, context.Cause(held))
				require.False(t, s.Mini.Exists("lock:x"))
			}
		})
	}
}

func TestLeaseOutlivesContextOfItsAcquisition(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		ctx, cancel := context.WithCancel(ctx)
		lease := must(t)(locks.Mutex("x").Lock(ctx))
		cancel()
		redistest.Sleep(time.Minute)
		require.True(t, lease.Held())
	})
}

func TestLeaseExpiresWithoutRenewal(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		opts  lock.Options
		lasts time.Duration
	}{
		{lock.Options{TTL: 6 * time.Second, NoRenew: true}, 6 * time.Second},
		{lock.Options{MaxHold: time.Minute}, time.Minute},
	} {
		for _, waits := range []bool{false, true} {
			virtual(t, &c.opts, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
				lease, began := mustLock(t, locks.Mutex("x")), time.Now()
				if waits {
					got := waiting(t, s.Client(t), locks.Mutex("x").Lock, "x", 1)
					require.NoError(t, lease.Release(ctx))
					lease = <-got
				}
				held := lease.Context(ctx)
				<-held.Done()
				require.ErrorIs(t, context.Cause(held), lock.ErrLost)
				require.True(t, s.Mini.Exists("lock:x"), "the lease ends before the lock is free")
				require.InDelta(t, c.lasts, time.Since(began), float64(100*time.Millisecond))
				redistest.Sleep(110 * time.Millisecond)
				require.False(t, s.Mini.Exists("lock:x"))
				require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
				require.ErrorIs(t, lease.Extend(ctx, time.Hour), lock.ErrLost)
			})
		}
	}
}

// The network of a holder swallows everything. Its context must end before the lock is free in
// Redis, however slow this machine is.
func TestContextEndsBeforeLockIsFree(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{100 * time.Millisecond, 700 * time.Millisecond} {
		for _, kind := range []string{"mutex", "reader", "permit", "renewed", "waiter"} {
			t.Run(kind+" "+ttl.String(), func(t *testing.T) {
				t.Parallel()
				s := redistest.Real(t)
				direct, p, name := s.Client(t), s.Proxy(t), redistest.ID()
				locks := newLocker(t, p.Client(t), &lock.Options{TTL: ttl})
				acquire := kinds(locks, name)[kind]
				if acquire == nil {
					acquire = locks.Mutex(name).Lock
				}
				if kind == "waiter" {
					require.NoError(t, direct.Set(ctx, key(name), "another", 50*time.Millisecond).Err())
				}
				var lease *lock.Lease
				redistest.Eventually(t, func() bool { // a reply can take longer than the TTL
					lease, _ = acquire(ctx)
					if kind == "renewed" && lease.Held() {
						for first := lease.Deadline(); lease.Held() && lease.Deadline().Equal(first); time.Sleep(time.Millisecond) {
						}
					}
					return lease.Held()
				}, "acquired in time")
				held := lease.Context(ctx)
				p.BlackHole(true)
				defer p.BlackHole(false)
				for valid := true; valid; time.Sleep(time.Millisecond) {
					deadline := lease.Deadline()
					expires := direct.PExpireTime(ctx, key(name)).Val().Milliseconds() // by the same clock
					valid = held.Err() == nil                                          // asked last
					if expires > 0 {
						require.Less(t, deadline, time.UnixMilli(expires))
					} else {
						require.False(t, valid, "the context is valid although the lock is free")
					}
				}
				require.ErrorIs(t, context.Cause(held), lock.ErrLost)
				<-held.Done()
			})
		}
	}
}

func TestExtendNeverShortens(t *testing.T) {
	t.Parallel()
	for _, noRenew := range []bool{false, true} {
		virtual(t, &lock.Options{NoRenew: noRenew}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			lease := mustLock(t, locks.Mutex("x"))
			require.NoError(t, lease.Extend(ctx, time.Second))
			require.Equal(t, 10*time.Second, s.Mini.TTL("lock:x"))
			require.NoError(t, lease.Extend(ctx, time.Minute))
			require.WithinDuration(t, time.Now().Add(time.Minute), lease.Deadline(), time.Second)
			redistest.Sleep(30 * time.Second)
			require.InDelta(t, 30*time.Second, s.Mini.TTL("lock:x"), float64(10*time.Millisecond))
			redistest.Sleep(time.Minute)
			require.Equal(t, !noRenew, lease.Held())
		})
	}
}

func TestExtendOfPersistedKey(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		lease := mustLock(t, newLocker(t, c, &lock.Options{NoRenew: true}).Mutex(name))
		require.NoError(t, c.Persist(ctx, key(name)).Err())
		require.NoError(t, lease.Extend(ctx, time.Minute))
		isLeft(t, time.Minute, c.PTTL(ctx, key(name)).Val())
	})
}

func TestLossIsNoticed(t *testing.T) {
	t.Parallel()
	for how, take := range map[string]func(s *redistest.Server, other *lock.Locker){
		"deleted": func(s *redistest.Server, _ *lock.Locker) { s.Mini.Del("lock:x") },
		"flushed": func(s *redistest.Server, _ *lock.Locker) { s.Mini.FlushAll() },
		"taken":   func(s *redistest.Server, _ *lock.Locker) { _ = s.Mini.Set("lock:x", "another") },
		"taken by a reader": func(s *redistest.Server, other *lock.Locker) {
			s.Mini.Del("lock:x")
			_, _ = other.RWMutex("x").RLock(ctx)
		},
	} {
		for _, kind := range []string{"mutex", "reader", "permit"} {
			for by, notice := range map[string]func(lease *lock.Lease) error{
				"renewal": func(lease *lock.Lease) error {
					redistest.Sleep(4 * time.Second) // a third of the TTL, and some time
					return context.Cause(lease.Context(ctx))
				},
				"Extend":  func(lease *lock.Lease) error { return lease.Extend(ctx, time.Hour) },
				"Release": func(lease *lock.Lease) error { return lease.Release(ctx) },
			} {
				virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
					lease := must(t)(kinds(locks, "x")[kind](ctx))
					take(s, newLocker(t, s.Client(t), nil))
					left, _ := s.Mini.Get("lock:x")
					require.ErrorIs(t, notice(lease), lock.ErrLost, "%s %s, %s", kind, how, by)
					require.False(t, lease.Held())
					require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
					now, _ := s.Mini.Get("lock:x")
					require.Equal(t, left, now, "nothing has changed")
				})
			}
		}
	}
}

func TestRenewalSurvivesOutage(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		held := mustLock(t, locks.Mutex("x")).Context(ctx)
		for range 5 {
			s.Mini.SetError("ERR out of order")
			redistest.Sleep(5 * time.Second)
			s.Mini.SetError("")
			redistest.Sleep(5 * time.Second)
			require.NoError(t, held.Err())
		}
		s.Mini.SetError("ERR out of order")
		redistest.Sleep(10 * time.Second)
		require.ErrorIs(t, context.Cause(held), lock.ErrLost)
		require.ErrorContains(t, context.Cause(held), "out of order")
	})
}

// hanging makes a client hang while on is set.
type hanging struct {
	*redistest.Counter
	on atomic.Bool
}

func (h *hanging) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if h.on.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
		return next(ctx, cmds)
	}
}

// A pipeline to several servers ends with the slowest one.
func TestHangingServerCostsOnlyItsOwnLeases(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, _ *lock.Locker) {
		ring := redis.NewRing(&redis.RingOptions{
			Addrs: map[string]string{"a": "127.0.0.1:1", "b": "127.0.0.1:2"}, Dialer: s.Options().Dialer, HeartbeatFrequency: time.Hour,
		})
		defer ring.Close()
		locks := newLocker(t, ring, &lock.Options{TTL: 2 * time.Second}) // as long as a request can hang
		hung := &hanging{Counter: &redistest.Counter{}}
		sick, err := ring.GetShardClientForKey("lock:0")
		require.NoError(t, err)
		sick.AddHook(hung)
		var lost, kept []*lock.Lease
		for i := range 20 {
			lease := mustLock(t, locks.Mutex(strconv.Itoa(i)))
			if c, _ := ring.GetShardClientForKey(key(lease.Name())); c == sick {
				lost = append(lost, lease)
			} else {
				kept = append(kept, lease)
			}
		}
		hung.on.Store(true)
		redistest.Sleep(time.Minute)
		for _, lease := range lost {
			require.False(t, lease.Held())
		}
		require.NotEmpty(t, kept)
		for _, lease := range kept {
			require.True(t, lease.Held())
		}
		hung.on.Store(false)
	})
}

func TestContextEndsWithItsParent(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		type mine struct{}
		lease, reason := mustLock(t, locks.Mutex("x")), errors.New("enough")
		parent, cancel := context.WithCancelCause(context.WithValue(ctx, mine{}, 1))
		held := lease.Context(parent)
		require.Equal(t, 1, held.Value(mine{}))
		child, stop := context.WithTimeout(held, time.Hour)
		defer stop()
		cancel(reason)
		require.Equal(t, reason, context.Cause(child))
		require.True(t, lease.Held())
		require.NoError(t, lease.Release(ctx))
		require.Equal(t, context.Canceled, context.Cause(lease.Context(ctx)), "after the release")
	})
}

// Timers are late after a pause of the process. Here the timer of the lease fires while the test
// asks.
func TestContextChecksClock(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		for range 100 {
			lease := mustLock(t, locks.Mutex("x"))
			held := lease.Context(ctx)
			time.Sleep(time.Until(lease.Deadline()))
			require.Error(t, held.Err())
			require.False(t, lease.Held())
			redistest.Sleep(time.Second)
		}
	})
}

func TestNestedContextsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	locks := newLocker(t, redistest.Mini(t).Client(t), nil)
	for i := range 100 {
		a, b := mustLock(t, locks.Mutex(fmt.Sprint("a", i))), mustLock(t, locks.Mutex(fmt.Sprint("b", i)))
		var all sync.WaitGroup
		for _, held := range []context.Context{a.Context(b.Context(ctx)), b.Context(a.Context(ctx)), a.Context(a.Context(ctx))} {
			all.Go(func() { <-held.Done() })
			all.Go(func() { _ = held.Err() })
			all.Go(func() {
				for held.Err() == nil {
					a.Context(held)
				}
			})
		}
		all.Go(func() { _ = a.Release(ctx) })
		all.Go(func() { _ = b.Release(ctx) })
		all.Wait()
	}
}

// A lease that lasts long must not collect the contexts of requests that have ended.
func TestContextsOfEndedParentsAreDropped(t *testing.T) {
	lease := mustLock(t, newLocker(t, redistest.Mini(t).Client(t), nil).Mutex("x"))
	parent, cancel := context.WithCancel(ctx)
	cancel()
	for range 10_000 {
		lease.Context(parent)
	}
	require.Less(t, testing.AllocsPerRun(1000, func() { lease.Context(parent) }), 10.0)
}

func TestZeroLeaseIsLost(t *testing.T) {
	t.Parallel()
	for _, lease := range []*lock.Lease{nil, {}} {
		require.Empty(t, lease.Name()+lease.Token()+lease.ID())
		require.False(t, lease.Held())
		require.Zero(t, lease.Deadline())
		require.ErrorIs(t, context.Cause(lease.Context(ctx)), lock.ErrLost)
		require.ErrorIs(t, lease.Extend(ctx, time.Second), lock.ErrLost)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		_, err := lease.Fence(ctx)
		require.ErrorIs(t, err, lock.ErrLost)
		require.NotEmpty(t, lease.String())
		require.NotPanics(t, func() { lease.LogValue() })
	}
}

func TestTokenIsNotPrinted(t *testing.T) {
	t.Parallel()
	m := newLocker(t, redistest.Mini(t).Client(t), nil).Mutex("x")
	lease := mustLock(t, m)
	var logged bytes.Buffer
	slog.New(slog.NewJSONHandler(&logged, nil)).Info("acquired", "lease", lease)
	require.Contains(t, logged.String(), fmt.Sprintf(`"lease":{"name":"x","id":%q}`, lease.ID()))
	inJSON, err := json.Marshal([]any{lease})
	require.NoError(t, err)
	_, refused := m.TryLock(ctx)
	status, err := m.Status(ctx)
	require.NoError(t, err)
	for _, text := range []string{
		logged.String(), string(inJSON), fmt.Sprintf("%+v %+v", refused, status),
		fmt.Sprint(lease), fmt.Sprintf("%v %+v %#v %s %q", lease, lease, lease, lease, lease),
		fmt.Sprintf("%+v %#v", struct{ L *lock.Lease }{lease}, struct{ L *lock.Lease }{lease}),
		fmt.Sprintf("%+v %#v", *lease, *lease),
	} {
		require.NotContains(t, text, lease.Token())
	}
	require.Equal(t, fmt.Sprintf("lease %s of %q", lease.ID(), "x"), lease.String())
}

// The TTL counts from when the call has got the lock, though its request was sent earlier.
func TestNoRenewAfterAWait(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{time.Second, 6 * time.Second} {
		for _, pause := range []time.Duration{0, 400 * time.Millisecond, 850 * time.Millisecond} {
			virtual(t, &lock.Options{TTL: ttl, NoRenew: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
				first := mustLock(t, newLocker(t, s.Client(t), nil).Mutex("x"))
				got := waiting(t, s.Client(t), locks.Mutex("x").Lock, "x", 1)
				redistest.Sleep(pause)
				require.NoError(t, first.Release(ctx))
				lease := <-got
				began := time.Now()
				<-lease.Context(ctx).Done()
				require.InDelta(t, ttl, time.Since(began), float64(100*time.Millisecond), "released after %v", pause)
			})
		}
	}
}

// A lease ends before the lock is free, so that the work under it has time to stop.
func TestLockIsHeldAfterTheEndOfALease(t *testing.T) {
	t.Parallel()
	for _, fails := range []bool{false, true} {
		virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			lease := mustLock(t, locks.Mutex("x"))
			if fails {
				ended, cancel := context.WithCancel(ctx)
				cancel()
				require.Error(t, lease.Extend(ended, time.Second))
			}
			<-lease.Context(ctx).Done()
			redistest.Sleep(time.Millisecond)
			require.True(t, s.Mini.Exists("lock:x"), "Extend failed: %v", fails)
		})
	}
}

// Others wait when a lease ends. They must not get the lock before it expires.
func TestLockIsHeldAfterTheEndOfALeaseThoughOthersWait(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"mutex", "reader", "permit"} {
		virtual(t, &lock.Options{NoRenew: true, TTL: 10 * time.Minute}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			lease := must(t)(kinds(locks, "x")[kind](ctx))
			left := s.Mini.TTL("lock:x")
			began := time.Now()
			must(t)(newLocker(t, s.Client(t), nil).RWMutex("x").Lock(ctx))
			require.False(t, lease.Held())
			require.InDelta(t, left, time.Since(began), float64(100*time.Millisecond), kind)
		})
	}
}

// A long lease is checked as often as any other.
func TestLossIsNoticedAfterExtend(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, locks.Mutex("x"))
		require.NoError(t, lease.Extend(ctx, time.Hour))
		redistest.Sleep(time.Minute)
		s.Mini.Del("lock:x")
		redistest.Sleep(10 * time.Second)
		require.False(t, lease.Held())
	})
}
