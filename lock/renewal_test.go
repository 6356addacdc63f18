package lock_test

import (
	"context"
	"strconv"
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
		requireTTL(t, time.Minute, c.PTTL(ctx, key(name)).Val())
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

func TestSuccessfulRenewalClearsTheEarlierError(t *testing.T) {
	t.Parallel()
	var seen events
	virtual(t, &lock.Options{Observe: seen.observe}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		held := mustLock(t, locks.Mutex("x")).Context(ctx)
		s.Mini.SetError("ERR out of order")
		redistest.Sleep(5 * time.Second)
		s.Mini.SetError("")
		require.Contains(t, kindsOf(&seen), lock.Failed)
		redistest.Sleep(time.Minute)
		s.Mini.Del("lock:x")
		<-held.Done()
		require.EqualError(t, context.Cause(held), "lock: lost: another holder has it, or it was deleted")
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

func TestLossIsNoticedWithoutRenewal(t *testing.T) {
	t.Parallel()
	for _, opts := range []*lock.Options{{NoRenew: true}, {MaxHold: time.Second}} {
		virtual(t, opts, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			for kind, acquire := range kinds(locks, "x") {
				for _, after := range []time.Duration{time.Second, 18 * time.Second} {
					lease := must(t)(acquire(ctx))
					require.NoError(t, lease.Extend(ctx, 30*time.Second))
					redistest.Sleep(after)
					require.Equal(t, 30*time.Second-after, s.Mini.TTL("lock:x"), "a check renews nothing")
					s.Mini.Del("lock:x")
					redistest.Sleep(10 * time.Second)
					require.False(t, lease.Held(), kind)
				}
			}
		})
	}
}

// A lease is renewed while its slot moves, though some keys of its lock do not exist.
func TestRenewalWhileASlotMoves(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	tag := "{" + redistest.ID() + "}"
	locks := newLocker(t, cluster.Client(t), &lock.Options{TTL: 3 * time.Second})
	leases := map[string]*lock.Lease{}
	for kind := range kinds(locks, "") {
		leases[kind] = must(t)(kinds(locks, kind+tag)[kind](ctx))
	}
	m, err := cluster.Migrate(ctx, tag)
	require.NoError(t, err)
	<-time.After(4 * time.Second)
	for kind, lease := range leases {
		require.True(t, lease.Held(), kind)
	}
	_, err = m.MoveKeys(ctx)
	require.NoError(t, err)
	require.NoError(t, m.Finish(ctx))
}
