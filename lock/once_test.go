package lock_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func onceKey(name, id string) string { return "lock:~once:" + name + ":" + id }

// did returns whether o calls a function that returns err.
func did(t *testing.T, o *lock.Once, id string, err error) bool {
	t.Helper()
	called, got := o.Do(ctx, id, func(context.Context) error { return err })
	if called {
		require.Equal(t, err, got)
	} else {
		require.NoError(t, got)
	}
	return called
}

func TestOnceRunsUntilSuccess(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, id := s.Client(t), redistest.ID()
		do := func(id string, err error) bool {
			return did(t, newLocker(t, c, nil).Once("report", time.Minute), id, err)
		}
		require.True(t, do(id, errMine))
		require.PanicsWithValue(t, "boom", func() {
			_, _ = newLocker(t, c, nil).Once("report", time.Minute).Do(ctx, id, func(context.Context) error { panic("boom") })
		})
		require.True(t, do(id, nil))
		require.False(t, do(id, nil))
		require.True(t, do(id+"2", nil), "another piece of work")
		require.Equal(t, "done", c.Get(ctx, onceKey("report", id)).Val())
		requireTTL(t, time.Minute, c.PTTL(ctx, onceKey("report", id)).Val())
	})
}

// Each replica of a service wants to do the work once a minute, at another second.
func TestOnceForgets(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		o := locks.Once("report", 50*time.Second)
		for range 10 {
			for replica := range 3 {
				require.Equal(t, replica == 0, did(t, o, "minutely", nil))
				time.Sleep(10 * time.Second)
			}
			time.Sleep(30 * time.Second)
		}
	})
}

func TestOnceTellsWaitersAtOnce(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		finish, told := make(chan bool), make(chan time.Time, 6)
		go func() {
			_, _ = locks.Once("report", time.Minute).Do(ctx, "1", func(context.Context) error { <-finish; return nil })
		}()
		redistest.Sleep(time.Second)
		for range 2 {
			o := newLocker(t, s.Client(t), nil).Once("report", time.Minute)
			for range 3 {
				go func() {
					if did(t, o, "1", nil) {
						t.Error("called twice")
					}
					told <- time.Now()
				}()
			}
		}
		redistest.Sleep(1500 * time.Millisecond)
		require.Equal(t, 6, queued(s.Client(t), "~once:report:1"))
		done := time.Now()
		close(finish)
		for range 6 {
			require.Equal(t, done, <-told)
		}
	})
}

func TestOnceAfterCrash(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		crashed, end := newLocker(t, s.Client(t), nil), make(chan bool)
		go func() {
			_, _ = crashed.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error { <-end; return errMine })
		}()
		redistest.Sleep(time.Second)
		require.NoError(t, crashed.Close(), "the lease is not renewed any more")
		began := time.Now()
		require.True(t, did(t, locks.Once("report", time.Hour), "1", nil))
		require.LessOrEqual(t, time.Since(began), 10*time.Second)
		close(end)
		redistest.Sleep(time.Second)
	})
}

// Names and IDs that look alike must not share a record, and no mutex has the key of a Once.
func TestOnceKeysDiffer(t *testing.T) {
	t.Parallel()
	locks := newLocker(t, redistest.Mini(t).Client(t), nil)
	for _, work := range [][2]string{{"a", "b"}, {"a", "b:c"}, {"ab", "c"}, {"a", "{x}"}, {"a", "}"}} {
		require.True(t, did(t, locks.Once(work[0], time.Minute), work[1], nil), work)
	}
	_, err := locks.Once("a:b", time.Minute).Do(ctx, "c", func(context.Context) error { return errors.New("called") })
	require.ErrorContains(t, err, "colon")
	_, err = locks.Mutex("~once:a:b").TryLock(ctx)
	require.ErrorContains(t, err, "begins with ~")
	require.NoError(t, mustLock(t, locks.Mutex("a:b")).Release(ctx))
}

func TestOnceReportsLoss(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoRenew: true}, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		_, err := locks.Once("report", time.Hour).Do(ctx, "1", func(ctx context.Context) error { <-ctx.Done(); return errMine })
		require.ErrorIs(t, err, lock.ErrLost)
		require.ErrorIs(t, err, errMine)
	})
}

func TestTryDoAndStatus(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{Label: "worker 7"}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		here, there := locks.Once("report", time.Hour), newLocker(t, s.Client(t), nil).Once("report", time.Hour)
		status := func() lock.OnceStatus { return redistest.Must[lock.OnceStatus](t)(there.Status(ctx, "1")) }
		mustNotRun := func(context.Context) error { return errors.New("called") }
		require.Zero(t, status())
		for _, result := range []error{errMine, nil} {
			called, err := here.TryDo(ctx, "1", func(context.Context) error {
				for _, pause := range []time.Duration{200 * time.Millisecond, 30 * time.Second} {
					redistest.Sleep(pause)
					require.Equal(t, lock.OnceStatus{Running: true, Label: "worker 7"}, status())
				}
				began := time.Now()
				called, err := there.TryDo(ctx, "1", mustNotRun)
				require.False(t, called)
				require.ErrorIs(t, err, lock.ErrNotAcquired)
				require.Zero(t, time.Since(began))
				return result
			})
			require.True(t, called)
			require.Equal(t, result, err)
			require.Equal(t, lock.OnceStatus{Done: result == nil}, status())
		}
		called, err := there.TryDo(ctx, "1", mustNotRun)
		require.NoError(t, err)
		require.False(t, called)

		_, err = there.Status(ctx, "")
		require.ErrorContains(t, err, "the ID is empty")
		s.Mini.SetError("ERR out of order")
		defer s.Mini.SetError("")
		_, err = there.Status(ctx, "1")
		requireOutage(t, err, "out of order", "Status")
		_, err = there.TryDo(ctx, "2", mustNotRun)
		requireOutage(t, err, "out of order", "TryDo")
	})
}
