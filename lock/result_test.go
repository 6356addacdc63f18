package lock_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// An answer is what Once.Result returns.
type answer struct {
	result string
	called bool
	err    error
}

// ask calls Result with a function that calls work and returns own.
func ask(o *lock.Once, id, own string, work ...func()) answer {
	result, called, err := o.Result(ctx, id, func(context.Context) ([]byte, error) {
		for _, step := range work {
			step()
		}
		return []byte(own), nil
	})
	return answer{string(result), called, err}
}

func TestResultIsReplayed(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		o := newLocker(t, p.Client(t), nil).Once(redistest.ID(), time.Minute)
		largest := strings.Repeat("x", 1<<20)
		for i, first := range []string{"", "done", "!5", "\x00\xff\r\n", largest} {
			require.Equal(t, answer{first, true, nil}, ask(o, strconv.Itoa(i), first))
			require.Equal(t, answer{first, false, nil}, ask(o, strconv.Itoa(i), "second"))
		}
		for _, called := range []bool{true, false} {
			got := ask(o, "large", largest+"x")
			require.ErrorContains(t, got.err, "1048577 bytes")
			require.Equal(t, called, got.called)
		}
		require.False(t, did(t, o, "large", nil))
		require.True(t, did(t, o, "plain", nil))
		require.Equal(t, answer{}, ask(o, "plain", "second"))

		_, _, err := o.Result(ctx, "retried", func(context.Context) ([]byte, error) { return []byte("partial"), errMine })
		require.Equal(t, errMine, err)
		require.Equal(t, answer{"first", true, nil}, ask(o, "retried", "first", func() { p.CloseAfter(1, "evalsha") }))
		require.Equal(t, 1, p.Hits())
	})
}

func TestWaitersGetTheResult(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		o, answers := locks.Once("job", time.Minute), make(chan answer, 3)
		require.NoError(t, o.Forget(ctx, "1"), "unknown work")
		require.Equal(t, answer{"first", true, nil}, ask(o, "1", "first", func() {
			for range cap(answers) {
				go func() { answers <- ask(o, "1", "second") }()
			}
			require.NoError(t, o.Forget(ctx, "1"), "running work")
			redistest.Sleep(2 * time.Second)
		}))
		for range cap(answers) {
			require.Equal(t, answer{"first", false, nil}, <-answers)
		}
		redistest.Sleep(time.Minute)
		require.Empty(t, s.Mini.Keys())
	})
}

func TestResultOfLateWork(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
		o, direct := locks.Once("job", time.Hour), c.Client.(*redis.Client)
		require.Equal(t, answer{"first", true, nil}, ask(o, "overtaken", "late", func() {
			direct.Del(ctx, onceKey("job", "overtaken"))
			ask(others.Once("job", time.Hour), "overtaken", "first")
		}))
		got := ask(o, "taken", "late", func() { direct.Set(ctx, onceKey("job", "taken"), "another", time.Minute) })
		require.ErrorIs(t, got.err, lock.ErrLost)
		got = ask(o, "unstored", "late", func() { c.fault.Store(&down) })
		require.True(t, got.called)
		requireOutage(t, got.err, "connection refused", "Result")
		requireOutage(t, o.Forget(ctx, "overtaken"), "connection refused", "Forget")
	})
}
