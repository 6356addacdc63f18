package lock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// kindsOf returns the kinds of the events since the last call of take.
func kindsOf(seen *events) (kinds []lock.EventKind) {
	for _, e := range seen.take() {
		kinds = append(kinds, e.Kind)
	}
	return kinds
}

func TestTransferIsNoLoss(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(m *lock.Mutex, token string) error{
		"Release": func(m *lock.Mutex, token string) error { return m.Release(ctx, token) },
		"Adopt":   func(m *lock.Mutex, token string) error { _, err := m.Adopt(ctx, token); return err },
	} {
		for _, noRenew := range []bool{false, true} {
			for _, after := range []time.Duration{0, time.Second} { // before and after the subscription
				virtual(t, nil, func(t *testing.T, s *redistest.Server, worker *lock.Locker) {
					var seen events
					locks := newLocker(t, lateSubscriber{s.Client(t)}, &lock.Options{NoRenew: noRenew, Observe: seen.observe})
					lease := mustLock(t, locks.Mutex("x"))
					token := lease.Token()
					redistest.Sleep(after)
					if after > 0 { // only a message tells a transfer from a loss during work
						lease.Context(ctx)
					}
					require.NoError(t, take(worker.Mutex("x"), token))
					redistest.Sleep(time.Second)
					require.ErrorIs(t, context.Cause(lease.Context(ctx)), lock.ErrLost)
					if after > 0 {
						require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
					}
					redistest.Sleep(15 * time.Second)
					require.Equal(t, []lock.EventKind{lock.Acquired, lock.Released}, kindsOf(&seen), "%s, %v, %v", name, noRenew, after)
				})
			}
		}
	}
}

func TestLossOfASharedTokenStillCounts(t *testing.T) {
	t.Parallel()
	type world struct {
		*redistest.Server
		lease *lock.Lease
		other *lock.Mutex
	}
	done, cancel := context.WithCancel(ctx)
	cancel()
	lost, released := []lock.EventKind{lock.Lost}, []lock.EventKind{lock.Released}
	for name, test := range map[string]struct {
		opts  lock.Options
		cause func(world)
		want  []lock.EventKind
	}{
		"ForceUnlock":              {lock.Options{NoRenew: true}, func(w world) { _ = w.other.ForceUnlock(ctx) }, lost},
		"eviction":                 {lock.Options{}, func(w world) { w.Mini.Del("lock:x") }, lost},
		"MaxHold":                  {lock.Options{MaxHold: time.Second}, func(world) {}, lost},
		"expiry during work":       {lock.Options{NoRenew: true}, func(w world) { w.lease.Context(ctx) }, lost},
		"an unclaimed hold":        {lock.Options{NoRenew: true}, func(world) {}, released},
		"a hold after its request": {lock.Options{NoRenew: true}, func(w world) { w.lease.Context(done) }, released},
		"Release after the expiry": {lock.Options{NoRenew: true}, func(w world) {
			redistest.Sleep(11 * time.Second)
			_, _ = w.lease.Release(ctx), w.lease.Release(ctx)
		}, []lock.EventKind{lock.Released, lock.Lost}},
	} {
		virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
			var seen events
			test.opts.Observe = seen.observe
			lease := mustLock(t, newLocker(t, lateSubscriber{s.Client(t)}, &test.opts).Mutex("x"))
			require.NotEmpty(t, lease.Token())
			redistest.Sleep(time.Second)
			test.cause(world{s, lease, others.Mutex("x")})
			redistest.Sleep(15 * time.Second)
			require.Equal(t, test.want, kindsOf(&seen)[1:], name)
		})
	}
}

// A Ring does not subscribe, so it cannot tell an eviction from a transfer.
func TestWorkCountsAsLostWithoutASubscription(t *testing.T) {
	t.Parallel()
	const untilRenewal = 4 * time.Second
	lost, released := []lock.EventKind{lock.Lost}, []lock.EventKind{lock.Released}
	for name, test := range map[string]struct {
		then func(*lock.Lease)
		want []lock.EventKind
	}{
		"no work":   {func(*lock.Lease) {}, released},
		"a context": {func(l *lock.Lease) { l.Context(ctx) }, lost},
		"Extend":    {func(l *lock.Lease) { _ = l.Extend(ctx, time.Minute) }, lost},
		"Fence":     {func(l *lock.Lease) { _, _ = l.Fence(ctx) }, lost},
		"Release":   {func(l *lock.Lease) { _ = l.Release(ctx) }, lost},
		"Release after a renewal": {func(l *lock.Lease) {
			redistest.Sleep(untilRenewal)
			_, _ = l.Release(ctx), l.Release(ctx)
		}, []lock.EventKind{lock.Released, lock.Lost}},
	} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			ring := redis.NewRing(&redis.RingOptions{
				Addrs: map[string]string{"a": "127.0.0.1:1"}, Dialer: s.Options().Dialer, HeartbeatFrequency: time.Hour,
			})
			defer ring.Close()
			var seen events
			lease := mustLock(t, newLocker(t, ring, &lock.Options{Observe: seen.observe}).Mutex("x"))
			require.NotEmpty(t, lease.Token())
			s.Mini.Del("lock:x")
			test.then(lease)
			redistest.Sleep(15 * time.Second)
			require.Equal(t, test.want, kindsOf(&seen)[1:], name)
		})
	}
}

// Only the release finds that the lock is gone, so the lease has not ended with ErrLost.
func TestErrorOfWorkMatchesALossFoundAtRelease(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"mutex", "reader", "permit", "All", "Majority"} {
		for _, want := range []error{context.Canceled, lock.ErrClosed, errMine} {
			virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
				x, y, z := locks.Mutex("x"), locks.Mutex("y"), locks.Mutex("z")
				acquires := kinds(locks, "x")
				acquires["All"], acquires["Majority"] = lock.All(x, y, z), lock.Majority(x, y, z)
				request, hangUp := context.WithCancel(ctx)
				defer hangUp()
				err := lock.Do(request, acquires[kind], func(ctx context.Context, _ *lock.Lease) error {
					redistest.Sleep(time.Second) // a new subscription checks all leases
					s.Mini.Del("lock:x")
					s.Mini.Del("lock:y")
					switch want {
					case context.Canceled:
						hangUp()
					case lock.ErrClosed:
						require.NoError(t, locks.Close())
					default:
						return want
					}
					return context.Cause(ctx)
				})
				require.ErrorIs(t, err, lock.ErrLost, kind)
				require.ErrorIs(t, err, want, kind)
			})
		}
	}
}

// Whoever reads a token from Redis takes the lock away from a holder that has not agreed to it.
func TestReleaseWithATokenThatWasNotSharedIsALoss(t *testing.T) {
	t.Parallel()
	var seen events
	virtual(t, &lock.Options{Observe: seen.observe}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		for _, releaser := range []*lock.Locker{locks, newLocker(t, s.Client(t), nil)} {
			held := must(t)(lock.All(locks.Mutex("x"))(ctx)).Context(ctx)
			redistest.Sleep(time.Second)
			require.NoError(t, releaser.Mutex("x").Release(ctx, owner(t, s.Client(t), "x")))
			redistest.Sleep(time.Second)
			require.ErrorIs(t, context.Cause(held), lock.ErrLost)
			require.Equal(t, []lock.EventKind{lock.Acquired, lock.Lost}, kindsOf(&seen))
		}
	})
}

func TestLeadCampaignsAgainAfterItsTokenIsUsed(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		var terms atomic.Int32
		tokens, ended := make(chan string, 10), make(chan error, 1)
		running, stop := context.WithCancel(ctx)
		defer stop()
		go func() {
			ended <- locks.Lead(running, "x", func(ctx context.Context, lease *lock.Lease) error {
				terms.Add(1)
				tokens <- lease.Token()
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		for _, m := range []*lock.Mutex{locks.Mutex("x"), newLocker(t, s.Client(t), nil).Mutex("x")} {
			require.NoError(t, m.Release(ctx, <-tokens))
			require.NoError(t, must(t)(m.Adopt(ctx, <-tokens)).Release(ctx))
		}
		redistest.Sleep(time.Second)
		require.EqualValues(t, 5, terms.Load())
		stop()
		require.Equal(t, context.Canceled, <-ended)
	})
}

func TestErrorOfLostWorkNamesLockAndCause(t *testing.T) {
	t.Parallel()
	type work = func(context.Context) error
	do := func(acquire lock.AcquireFunc, fn work) error {
		return lock.Do(ctx, acquire, func(ctx context.Context, _ *lock.Lease) error { return fn(ctx) })
	}
	for kind, run := range map[string]func(*lock.Locker, work) error{
		"Mutex":     func(l *lock.Locker, fn work) error { return do(l.Mutex("job:1").Lock, fn) },
		"RWMutex":   func(l *lock.Locker, fn work) error { return do(l.RWMutex("job:1").RLock, fn) },
		"Semaphore": func(l *lock.Locker, fn work) error { return do(l.Semaphore("job:1", 2).Acquire, fn) },
		"All":       func(l *lock.Locker, fn work) error { return do(lock.All(l.Mutex("job:1")), fn) },
		"Majority":  func(l *lock.Locker, fn work) error { return do(lock.Majority(l.Mutex("job:1")), fn) },
		"Once":      func(l *lock.Locker, fn work) error { _, err := l.Once("job", time.Hour).Do(ctx, "1", fn); return err },
		"Once.Result": func(l *lock.Locker, fn work) error {
			_, _, err := l.Once("job", time.Hour).Result(ctx, "1", func(ctx context.Context) ([]byte, error) { return nil, fn(ctx) })
			return err
		},
	} {
		for _, cause := range []string{"ForceUnlock", "MaxHold of 15s"} {
			if cause == "ForceUnlock" && (kind == "Once" || kind == "Once.Result") {
				continue // no Mutex has their key
			}
			for _, errOf := range []work{context.Context.Err, context.Cause, func(context.Context) error { return lock.ErrLost }} {
				virtual(t, &lock.Options{MaxHold: 15 * time.Second}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
					var own error
					err := run(locks, func(ctx context.Context) error {
						if cause == "ForceUnlock" {
							redistest.Sleep(time.Second)
							require.NoError(t, locks.Mutex("job:1").ForceUnlock(context.WithoutCancel(ctx)))
						}
						<-ctx.Done()
						own = errOf(ctx)
						return own
					})
					require.ErrorIs(t, err, lock.ErrLost, kind)
					require.ErrorIs(t, err, own, kind)
					require.ErrorContains(t, err, `"job:1"`, kind)
					require.ErrorContains(t, err, cause, kind)
				})
			}
		}
	}
}

func TestErrorOfLostWorkPrefersTheErrorOfTheWork(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
		err := lock.Do(ctx, locks.Mutex("x").Lock, func(ctx context.Context, _ *lock.Lease) error {
			c.fault.Store(&broken)
			<-ctx.Done()
			return reply("mine")
		})
		require.ErrorContains(t, err, "out of order")
		first, _ := errors.AsType[reply](err)
		require.Equal(t, reply("mine"), first)
	})
}

func TestLeadLogsLockAndCause(t *testing.T) {
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		log, leader := redistest.CaptureLog(t), stand(ctx, locks)
		require.NoError(t, locks.Mutex("x").ForceUnlock(ctx))
		redistest.Sleep(time.Second)
		require.NoError(t, locks.Close())
		<-leader.result
		require.Equal(t, 1, logged(log, `\"x\": lost: it was taken away, as by ForceUnlock`), log.Lines())
	})
}
