package lock_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestReadersExcludeWriter(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		rw := newLocker(t, c, nil).RWMutex(name)
		one := must(t)(rw.TryRLock(ctx))
		two := must(t)(newLocker(t, c, nil).RWMutex(name).RLock(ctx))
		require.Equal(t, "readers", owner(t, c, name))
		status, err := rw.Status(ctx)
		require.NoError(t, err)
		requireTTL(t, 10*time.Second, status.TTL)
		status.TTL = 0
		require.Equal(t, lock.Status{Holders: 2}, status)
		requireNotAcquired(t, rw.TryLock)
		requireNotAcquired(t, newLocker(t, c, nil).Mutex(name).TryLock)

		require.NoError(t, one.Release(ctx))
		requireNotAcquired(t, rw.TryLock)
		require.NoError(t, two.Release(ctx))
		require.NoError(t, two.Release(ctx), "again")
		writer := must(t)(rw.TryLock(ctx))
		require.Equal(t, writer.Token(), owner(t, c, name))
		requireNotAcquired(t, rw.TryRLock)
		require.NoError(t, writer.Release(ctx))
	})
}

func TestReadersDoNotPassWaitingWriter(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		rw := newLocker(t, c, nil).RWMutex(name)
		reader := must(t)(rw.RLock(ctx))
		got := waiting(t, c, newLocker(t, c, nil).Mutex(name).Lock, name, 1)
		requireNotAcquired(t, rw.TryRLock)
		require.NoError(t, reader.Release(ctx))
		require.NoError(t, (<-got).Release(ctx))
		require.Zero(t, c.Exists(ctx, key(name), queueKey(name)).Val())
	})
}

func TestSharedLockExpiresWithItsLastHolder(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		rw := newLocker(t, c, nil).RWMutex(name)
		one, two := must(t)(rw.RLock(ctx)), must(t)(rw.RLock(ctx))
		require.NoError(t, one.Extend(ctx, time.Minute))
		require.NoError(t, two.Extend(ctx, 20*time.Second))
		requireTTL(t, time.Minute, c.PTTL(ctx, key(name)).Val())
		require.NoError(t, one.Release(ctx))
		requireTTL(t, 20*time.Second+time.Millisecond, c.PTTL(ctx, key(name)).Val())
		require.NoError(t, two.Release(ctx))
	})
}

func TestSemaphore(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		locks := newLocker(t, c, nil)
		sem := locks.Semaphore(name, 3)
		inUse := func(want int) {
			t.Helper()
			status, err := sem.Status(ctx)
			require.NoError(t, err)
			require.Equal(t, want, status.Holders)
		}
		inUse(0)
		var leases []*lock.Lease
		for i := range 3 {
			leases = append(leases, must(t)(newLocker(t, c, nil).Semaphore(name, 3).Acquire(ctx)))
			inUse(i + 1)
		}
		requireNotAcquired(t, sem.TryAcquire)
		requireNotAcquired(t, locks.Mutex(name).TryLock)
		requireNotAcquired(t, locks.RWMutex(name).TryRLock)

		got := waiting(t, c, sem.Acquire, name, 1)
		require.NoError(t, leases[0].Release(ctx))
		leases[0] = <-got
		inUse(3)
		for _, lease := range leases {
			require.NoError(t, lease.Release(ctx))
		}
		require.Zero(t, c.Exists(ctx, key(name)).Val())
	})
}

// During a deployment, old and new processes use different numbers.
func TestNumberOfPermitsChanges(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		two, three := newLocker(t, c, nil).Semaphore(name, 2), newLocker(t, c, nil).Semaphore(name, 3)
		first, second := must(t)(two.Acquire(ctx)), must(t)(three.Acquire(ctx))
		requireNotAcquired(t, two.TryAcquire)
		third := must(t)(three.TryAcquire(ctx))
		got := waiting(t, c, two.Acquire, name, 1)
		require.NoError(t, first.Release(ctx))
		require.Empty(t, got, "two permits are in use")
		require.NoError(t, second.Release(ctx))
		require.NoError(t, (<-got).Release(ctx))
		require.NoError(t, third.Release(ctx))
	})
}

// One holder has crashed, and the others still hold the lock for a long time.
func TestCrashedHolderAmongOthers(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{TTL: time.Hour}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		crashed := newLocker(t, s.Client(t), &lock.Options{TTL: time.Second, NoRenew: true})
		expired := func(began time.Time) {
			t.Helper()
			require.InDelta(t, time.Second, time.Since(began), float64(20*time.Millisecond))
		}
		began := time.Now()
		must(t)(crashed.Semaphore("p", 2).Acquire(ctx))
		must(t)(locks.Semaphore("p", 2).Acquire(ctx))
		must(t)(locks.Semaphore("p", 2).Acquire(ctx))
		expired(began)

		began = time.Now()
		must(t)(crashed.RWMutex("r").RLock(ctx))
		require.NoError(t, must(t)(locks.RWMutex("r").RLock(ctx)).Release(ctx))
		must(t)(locks.RWMutex("r").Lock(ctx))
		expired(began)
	})
}

func TestReleaseOfExpiredPermit(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		sem := newLocker(t, c, &lock.Options{TTL: time.Minute}).Semaphore(name, 2)
		first, other := must(t)(sem.TryAcquire(ctx)), must(t)(sem.TryAcquire(ctx))
		expired := redis.Z{Score: float64(s.Now(t).UnixMilli() - 1), Member: first.Token()}
		require.NoError(t, c.ZAddXX(ctx, holdersKey(name), expired).Err())
		second := must(t)(sem.TryAcquire(ctx))
		require.ErrorIs(t, first.Release(ctx), lock.ErrLost) // most likely, its process has not noticed yet
		requireNotAcquired(t, sem.TryAcquire)
		require.NoError(t, second.Release(ctx))
		require.NoError(t, other.Release(ctx))
	})
}

// If Redis evicts the set, the number of holders is unknown.
func TestSetOfHoldersIsEvicted(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{TTL: 5 * time.Second, NoRenew: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		for kind, acquire := range map[string]lock.AcquireFunc{
			"reader": locks.RWMutex("reader").RLock, "permit": locks.Semaphore("permit", 2).Acquire,
		} {
			began := time.Now()
			first := must(t)(acquire(ctx))
			s.Mini.Del(holdersKey(kind))
			requireNotAcquired(t, lock.Within(0, acquire))
			requireNotAcquired(t, locks.Mutex(kind).TryLock)
			must(t)(acquire(ctx))
			require.InDelta(t, 5*time.Second, time.Since(began), float64(10*time.Millisecond), "it has to expire")
			require.False(t, first.Held())
		}
	})
}

// A lease can begin anywhere in a millisecond of the server's clock.
func TestSharedLeaseOfOneMillisecond(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{TTL: time.Millisecond, NoRenew: true}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		for kind, acquire := range map[string]lock.AcquireFunc{
			"reader": locks.RWMutex("x").TryRLock, "permit": locks.Semaphore("x", 2).TryAcquire,
		} {
			for micros := time.Duration(0); micros < 1000; micros += 100 {
				time.Sleep(time.Until(time.Now().Truncate(time.Millisecond).Add(5*time.Millisecond + micros*time.Microsecond)))
				lease := must(t)(acquire(ctx))
				for extended := false; lease.Held(); time.Sleep(100 * time.Microsecond) {
					_, err := locks.Mutex("x").TryLock(ctx)
					require.ErrorIs(t, err, lock.ErrNotAcquired, "%s that began at %dµs, extended %v", kind, micros, extended)
					if !extended && time.Until(lease.Deadline()) < 300*time.Microsecond {
						require.NoError(t, lease.Extend(ctx, time.Millisecond))
						extended = true
					}
				}
			}
		}
	})
}
