package lock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// doomed marks the context of a call that is to meet a fault.
type doomed struct{}

var doomedCtx = context.WithValue(ctx, doomed{}, true)

// doomedLocker returns a Locker whose first request under doomedCtx meets the fault.
func doomedLocker(t *testing.T, c redispatterns.Client, fault interceptor, opts *lock.Options) *lock.Locker {
	var met atomic.Bool
	matches := func(ctx context.Context, _ redis.Cmder) bool { return ctx.Value(doomed{}) != nil && !met.Swap(true) }
	return newLocker(t, betweenIf(t, c, matches, fault), opts)
}

// failToExtend lets Redis execute an Extend of an hour, whose caller gives up first.
func failToExtend(t *testing.T, s *redistest.Server, lease *lock.Lease) {
	t.Helper()
	call, cancel := context.WithTimeout(doomedCtx, 500*time.Millisecond)
	defer cancel()
	require.Error(t, lease.Extend(call, time.Hour))
	requireTTL(t, time.Hour, s.Mini.TTL("lock:x"))
}

func TestUnansweredExtensionIsReleased(t *testing.T) {
	t.Parallel()
	for _, opts := range []*lock.Options{{NoRenew: true}, {MaxHold: 10 * time.Second}} {
		for _, kind := range []string{"mutex", "reader", "permit", "All", "Majority"} {
			for _, after := range []time.Duration{time.Second, 9800 * time.Millisecond} { // the lease outlasts the call, or not
				redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
					locks := doomedLocker(t, s.Client(t), loseReply(time.Second), opts)
					acquires := kinds(locks, "x")
					acquires["All"], acquires["Majority"] = lock.All(locks.Mutex("x")), lock.Majority(locks.Mutex("x"))
					lease, expires := must(t)(acquires[kind](ctx)), time.Now().Add(10*time.Second)
					time.AfterFunc(10*time.Second-time.Millisecond, func() {
						if !s.Mini.Exists("lock:x") {
							t.Errorf("%s was released before its work had time to stop", kind)
						}
					})
					redistest.Sleep(after)
					call, cancel := context.WithTimeout(doomedCtx, 500*time.Millisecond)
					defer cancel()
					require.Error(t, lease.Extend(call, time.Hour))
					redistest.Sleep(time.Until(expires))
					require.False(t, s.Mini.Exists("lock:x"), "%s after %v", kind, after)
					redistest.Sleep(2 * time.Second)
				})
			}
		}
	}
}

// The outage that swallows the reply lasts for much longer than the TTL.
func TestUnansweredExtensionIsReleasedAfterAnOutage(t *testing.T) {
	t.Parallel()
	for _, releases := range []bool{false, true} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			c := &breakable{Client: s.Client(t)}
			lease := mustLock(t, doomedLocker(t, c, loseReply(time.Second), nil).Mutex("x"))
			failToExtend(t, s, lease)
			c.fault.Store(&down)
			if releases {
				require.Error(t, lease.Release(ctx))
			}
			redistest.Sleep(5 * time.Minute)
			c.fault.Store(nil)
			redistest.Sleep(6 * time.Second)
			require.False(t, s.Mini.Exists("lock:x"), releases)
		})
	}
}

func TestUnansweredExtensionIsReleasedBeforeTheProcessExits(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		locks := doomedLocker(t, s.Client(t), loseReply(time.Second), &lock.Options{NoRenew: true})
		require.ErrorIs(t, lock.Do(ctx, locks.Mutex("x").Lock, func(ctx context.Context, lease *lock.Lease) error {
			failToExtend(t, s, lease)
			<-ctx.Done()
			return ctx.Err()
		}), lock.ErrLost)
		require.NoError(t, locks.Close())
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

func TestUnansweredExtensionOfAReaderSparesTheOthers(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		other := must(t)(others.RWMutex("x").RLock(ctx))
		locks := doomedLocker(t, s.Client(t), loseReply(time.Second), &lock.Options{NoRenew: true})
		failToExtend(t, s, must(t)(locks.RWMutex("x").RLock(ctx)))
		redistest.Sleep(time.Minute)
		requireTTL(t, 10*time.Second, s.Mini.TTL("lock:x"))
		require.NoError(t, other.Release(ctx))
		require.False(t, s.Mini.Exists("lock:x"))
	})
}

// Extend fails for one of the mutexes, so the group keeps its deadline although the others last for an hour.
func TestPartlyExtendedGroupIsReleased(t *testing.T) {
	t.Parallel()
	for _, fault := range []interceptor{loseRequest(time.Second), loseReply(time.Second)} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			locks := doomedLocker(t, s.Client(t), fault, &lock.Options{NoRenew: true})
			lease := must(t)(lock.All(locks.Mutex("x"), locks.Mutex("y"))(ctx))
			call, cancel := context.WithTimeout(doomedCtx, 500*time.Millisecond)
			defer cancel()
			require.Error(t, lease.Extend(call, time.Hour))
			requireTTL(t, time.Hour, max(s.Mini.TTL("lock:x"), s.Mini.TTL("lock:y")))
			redistest.Sleep(20 * time.Second)
			require.False(t, s.Mini.Exists("lock:x") || s.Mini.Exists("lock:y"))
		})
	}
}

// The work under the other mutex was promised five minutes in which to stop.
func TestExtendedGroupKeepsItsOtherLocksAfterALoss(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := must(t)(lock.All(locks.Mutex("x"), locks.Mutex("y"))(ctx))
		require.NoError(t, lease.Extend(ctx, 5*time.Minute))
		require.NoError(t, locks.Mutex("x").ForceUnlock(ctx))
		redistest.Sleep(4 * time.Minute)
		require.True(t, s.Mini.Exists("lock:y"))
		redistest.Sleep(time.Minute)
		require.False(t, s.Mini.Exists("lock:y"))
	})
}

// The first holder has an unanswered Extend, and the token comes back after it was taken from that holder.
func TestRestoredTokenIsNotReleasedByItsFirstHolder(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		lease := mustLock(t, doomedLocker(t, s.Client(t), loseReply(time.Second), &lock.Options{NoRenew: true}).Mutex("x"))
		failToExtend(t, s, lease)
		m := doomedLocker(t, s.Client(t), loseReply(time.Second), nil).Mutex("x")
		call, cancel := context.WithTimeout(doomedCtx, 500*time.Millisecond)
		defer cancel()
		_, err := m.Adopt(call, lease.Token())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		redistest.Sleep(time.Minute)
		adopted := must(t)(newLocker(t, s.Client(t), nil).Mutex("x").Adopt(ctx, lease.Token()))
		require.NoError(t, adopted.Release(ctx))
	})
}

func TestAdoptionThatNeverArrivedProlongsNothing(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, holds *lock.Locker) {
		token, expires := mustLock(t, holds.Mutex("x")).Token(), time.Now().Add(10*time.Second)
		call, cancel := context.WithTimeout(doomedCtx, 500*time.Millisecond)
		defer cancel()
		_, err := doomedLocker(t, s.Client(t), loseRequest(time.Second), nil).Mutex("x").WithTTL(time.Hour).Adopt(call, token)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		redistest.Sleep(5 * time.Second)
		require.Equal(t, time.Until(expires), s.Mini.TTL("lock:x"))
	})
}

// The adopted lock has an hour left, and the new lease expires after 10 seconds.
func TestAdoptedLockKeepsItsTime(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, holds *lock.Locker) {
		token := mustLock(t, holds.Mutex("x").WithTTL(time.Hour)).Token()
		lease := must(t)(holds.Mutex("x").Adopt(ctx, token))
		redistest.Sleep(time.Minute)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		redistest.Sleep(time.Minute)
		require.Equal(t, 58*time.Minute, s.Mini.TTL("lock:x"))
	})
}

// One part expires just before the other, so the group's timer fires while both have time left in Redis.
func TestExpiredGroupLeavesItsWorkTimeToStop(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		x, y := locks.Mutex("x"), locks.Mutex("y").WithTTL(10*time.Second+time.Millisecond)
		lease := must(t)(lock.All(x, y)(ctx))
		call, cancel := context.WithCancel(ctx)
		cancel()
		require.Error(t, lease.Extend(call, time.Hour))
		<-lease.Context(ctx).Done()
		redistest.Sleep(90 * time.Millisecond)
		require.True(t, s.Mini.Exists("lock:x") && s.Mini.Exists("lock:y"))
	})
}
