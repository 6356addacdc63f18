package lock_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// The work has succeeded, so the caller gets no error.
func TestOnceThatCannotRemember(t *testing.T) {
	t.Parallel()
	seen := &events{}
	virtual(t, &lock.Options{Observe: seen.observe}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		o := locks.Once("report", time.Hour)
		do := func(id string, disturb func()) lock.Event {
			t.Helper()
			called, err := o.Do(ctx, id, func(context.Context) error { disturb(); return nil })
			require.NoError(t, err)
			require.True(t, called)
			s.Mini.SetError("")
			all := seen.take()
			return all[len(all)-1]
		}
		e := do("1", func() { s.Mini.SetError("ERR out of order") })
		require.Equal(t, lock.Failed, e.Kind)
		require.Equal(t, "report:1", e.Name)
		require.ErrorContains(t, e.Err, "out of order")

		e = do("2", func() { s.Mini.Del(onceKey("report", "2")) })
		require.Equal(t, lock.Released, e.Kind, "no other holder has it")
		require.False(t, did(t, o, "2", nil))

		e = do("3", func() { _ = s.Mini.Set(onceKey("report", "3"), "another") })
		require.Equal(t, lock.Lost, e.Kind)
		value, _ := s.Mini.Get(onceKey("report", "3"))
		require.Equal(t, "another", value)
	})
}

func TestOnceWithoutAReplyWhenDone(t *testing.T) {
	t.Parallel()
	seen := &events{}
	virtual(t, nil, func(t *testing.T, s *redistest.Server, _ *lock.Locker) {
		var done atomic.Bool
		c := betweenIf(t, s.Client(t), while(&done), func(_ context.Context, cmd redis.Cmder, send func() error) error {
			_ = send()
			cmd.SetErr(io.ErrUnexpectedEOF)
			return cmd.Err()
		})
		o := newLocker(t, c, &lock.Options{Observe: seen.observe}).Once("report", time.Hour)
		called, err := o.Do(ctx, "1", func(context.Context) error { done.Store(true); return nil })
		require.True(t, called)
		require.NoError(t, err)
		for _, e := range seen.take() {
			require.NotEqual(t, lock.Lost, e.Kind)
		}
		done.Store(false)
		require.False(t, did(t, o, "1", nil))
	})
}

// Redis cannot be reached for two seconds when the work is done.
func TestOnceIsRememberedAfterAShortOutage(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, sound *lock.Locker) {
		called, err := locks.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error {
			c.fault.Store(&down)
			time.AfterFunc(2*time.Second, func() { c.fault.Store(nil) })
			return nil
		})
		require.NoError(t, err)
		require.True(t, called)
		called, err = sound.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error { return nil })
		require.NoError(t, err)
		require.False(t, called)
	})
}

// Redis will not remember the work, however often it is asked.
func TestOnceDoesNotInsist(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*redistest.Server, *lock.Locker){
		"error reply": func(s *redistest.Server, _ *lock.Locker) { s.Mini.SetError("NOPERM no") },
		"closed":      func(_ *redistest.Server, l *lock.Locker) { _ = l.Close() },
	} {
		virtual(t, &lock.Options{TTL: 10 * time.Minute}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
			var began time.Time
			_, err := locks.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error {
				end(s, locks)
				began = time.Now()
				return nil
			})
			require.NoError(t, err)
			require.Less(t, time.Since(began), time.Second, name)
			s.Mini.SetError("")
		})
	}
}

func TestOnceGivesUpRecordingInTime(t *testing.T) {
	t.Parallel()
	readOnly := func(context.Context) error { return reply("READONLY You can't write against a read only replica.") }
	for outage, fault := range map[string]*func(context.Context) error{"refused": &down, " Redis": &silent, "READONLY": &readOnly} {
		for _, test := range []struct {
			ttl, want time.Duration
			hangUp    bool
		}{
			{ttl: 30 * time.Second, want: 28700 * time.Millisecond},
			{ttl: 30 * time.Second, want: 5 * time.Second, hangUp: true},
			{ttl: 2 * time.Second, want: 5 * time.Second},
		} {
			breaking(t, func(t *testing.T, c *breakable, _, _ *lock.Locker) {
				connected, hangUp := context.WithCancel(ctx)
				defer hangUp()
				o, began := newLocker(t, c, &lock.Options{TTL: test.ttl}).Once("report", time.Hour), time.Now()
				_, called, err := o.Result(connected, "1", func(context.Context) ([]byte, error) {
					c.fault.Store(fault)
					if test.hangUp {
						hangUp()
					}
					return nil, nil
				})
				require.True(t, called)
				requireOutage(t, err, outage, fmt.Sprint(test))
				require.InDelta(t, test.want, time.Since(began), float64(100*time.Millisecond), "%s: %v", outage, test)
			})
		}
	}
}

// pipelineDelay is how long a pipeline, such as that of the renewals, takes to arrive.
type pipelineDelay struct {
	redispatterns.Client
	delay time.Duration
}

func (c pipelineDelay) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	<-time.After(c.delay)
	return c.Client.Pipelined(ctx, fn)
}

// The work is done while a renewal is on its way. The renewal does not find the lock, which is no loss.
func TestOnceIsDoneDuringARenewal(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		const delay = 20 * time.Millisecond
		seen := &events{}
		c := between(t, pipelineDelay{s.Client(t), delay}, delayReply(delay))
		reports := newLocker(t, c, &lock.Options{Observe: seen.observe}).Once("report", time.Hour)
		for i := range 200 {
			_, err := reports.Do(ctx, redistest.ID(), func(context.Context) error {
				redistest.Sleep(3*time.Second + time.Duration(i)*4*time.Millisecond)
				return nil
			})
			require.NoError(t, err)
		}
		for _, e := range seen.take() {
			require.NotEqual(t, lock.Lost, e.Kind, e.Err)
		}
	})
}

// The command that remembers the work is slow; renewals are not.
func TestOnceIsRenewedWhileItIsRemembered(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		result := lockfmt.Companion("lock:", lockfmt.Result, lockfmt.OncePrefix+"report:1")
		isRecord := func(_ context.Context, cmd redis.Cmder) bool { return slices.Contains(cmd.Args(), any(result)) }
		c := betweenIf(t, s.Client(t), isRecord, func(_ context.Context, _ redis.Cmder, send func() error) error {
			time.Sleep(3 * time.Second) // a connection hangs until ReadTimeout
			return send()
		})
		opts := &lock.Options{TTL: 4 * time.Second}
		calls := 0
		done := make(chan struct{})
		a, b := newLocker(t, c, opts), newLocker(t, s.Client(t), opts)
		go func() {
			defer close(done)
			redistest.Sleep(10 * time.Millisecond)
			_, err := b.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error { calls++; return nil })
			require.NoError(t, err)
		}()
		_, err := a.Once("report", time.Hour).Do(ctx, "1", func(context.Context) error {
			calls++
			redistest.Sleep(1300 * time.Millisecond) // just before the first renewal, so the record arrives after the TTL
			return nil
		})
		require.NoError(t, err)
		<-done
		require.Equal(t, 1, calls)
	})
}
