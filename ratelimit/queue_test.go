package ratelimit_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A waitCall is a call of WaitN in virtual time.
type waitCall struct {
	stop context.CancelFunc
	done chan struct{}
	at   time.Time // when it returned
	err  error
}

// startWait returns when the call sleeps or has returned.
func startWait(l *ratelimit.Limiter, key string, n int) *waitCall {
	ctx, stop := context.WithCancel(ctx)
	w := &waitCall{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		_, w.err = l.WaitN(ctx, key, n)
		w.at = time.Now()
	}()
	synctest.Wait()
	return w
}

func startWaits(t *testing.T, l *ratelimit.Limiter, n int) (calls []*waitCall) {
	for range n {
		calls = append(calls, startWait(l, "u", 1))
	}
	t.Cleanup(func() {
		for _, w := range slices.Backward(calls) {
			_ = w.cancel()
		}
	})
	return calls
}

func (w *waitCall) cancel() error {
	w.stop()
	synctest.Wait()
	<-w.done
	return w.err
}

func (w *waitCall) served(t *testing.T) time.Time {
	t.Helper()
	<-w.done
	require.NoError(t, w.err)
	return w.at
}

// Two processes cancel in turns, so that hardly a reservation is the last one.
func TestCanceledWaitsDelayOthersLittle(t *testing.T) {
	t.Parallel()
	everyKind(t, func(t *testing.T, s *redistest.Server, build constructor) {
		process := func() *ratelimit.Limiter {
			return must(t)(build(s.Client(t, neverFull), "x", ratelimit.PerSecond(2), nil))
		}
		a, b, other := process(), process(), process()
		began := time.Now()
		take(t, other, "u", 2)
		as, bs := startWaits(t, a, 8), startWaits(t, b, 8)
		survivor := startWait(other, "u", 1)
		for i := range as {
			require.ErrorIs(t, as[i].cancel(), context.Canceled)
			require.ErrorIs(t, bs[i].cancel(), context.Canceled)
		}
		r := take(t, other, "u", 1)
		require.False(t, r.Allowed)
		require.LessOrEqual(t, r.RetryAfter, 3*time.Second)
		require.LessOrEqual(t, survivor.served(t).Sub(began), 3*time.Second, "its own second, one more, and two reservations")
		redistest.Sleep(time.Minute)
		require.Zero(t, ratelimit.Lines(a)+ratelimit.Lines(b)+ratelimit.Lines(other))
	})
}

func TestCancellationsKeepOrderAndLimit(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		const per = 300 * time.Millisecond
		p.set(ratelimit.Limit{Events: 1, Per: per})
		time.Sleep(time.Until(time.Now().Truncate(per).Add(per)))
		random := rand.New(rand.NewPCG(1, 2))
		var calls []*waitCall
		for range 16 {
			if calls = append(calls, startWait(l, "u", 1)); random.IntN(2) == 0 {
				_ = calls[random.IntN(len(calls))].cancel()
			}
		}
		var last time.Time
		for i, w := range calls {
			if <-w.done; w.err == nil {
				require.GreaterOrEqual(t, w.at.Sub(last), per, "waiter %d", i)
				last = w.at
			}
		}
	})
}

func TestNoProcessStarves(t *testing.T) {
	t.Parallel()
	for _, per := range []time.Duration{40 * time.Second, time.Minute, 2 * time.Minute} {
		everyKind(t, func(t *testing.T, s *redistest.Server, build constructor) {
			limit, began := ratelimit.Limit{Events: 1, Per: per}, time.Now()
			startWaits(t, must(t)(build(client(t, s), "x", limit, nil)), 8)
			distant := &faulty{Client: client(t, s)}
			distant.set(distant.replyTime(10 * time.Millisecond))
			require.NoError(t, second(must(t)(build(distant, "x", limit, nil)).Wait(ctx, "u")))
			require.Less(t, time.Since(began), 5*per)
		})
	}
}

func TestQueuedWaitersKeepUpWithAFastRate(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := &faulty{Client: s.Client(t, neverFull)}
		l := must(t)(algorithms["token bucket"](c, "x", ratelimit.PerSecond(10), nil))
		take(t, l, "u", 10)
		c.set(c.replyTime(400 * time.Millisecond))
		began := time.Now()
		for _, w := range startWaits(t, l, 60) {
			require.Less(t, w.served(t).Sub(began), 10*time.Second, "one at a time would take 20s")
		}
	})
}

func TestReservedWindows(t *testing.T) {
	t.Parallel()
	for _, build := range []constructor{algorithms["fixed window"], patiently(rules(ratelimit.FixedWindow))} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			waits := startWaits(t, must(t)(build(client(t, s), "x", ratelimit.PerSecond(1), nil)), 6)
			l := must(t)(build(client(t, s), "x", ratelimit.PerSecond(1), nil))
			require.Equal(t, 6*time.Second, take(t, l, "u", 1).RetryAfter)
			require.Error(t, waits[2].cancel())
			require.Equal(t, 5*time.Second, peek(t, l, "u").RetryAfter, "the others have moved up")
			require.NoError(t, l.Reset(ctx, "u"))
			redistest.Sleep(time.Second)
			require.Equal(t, 1, admit(t, l, 1))
			require.Equal(t, time.Second, take(t, l, "u", 1).RetryAfter)
		})
	}
}

func TestMaxWait(t *testing.T) {
	t.Parallel()
	everyKind(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.PerSecond(1), &ratelimit.Options{MaxWait: 4500 * time.Millisecond}))
		began, waits := time.Now(), startWaits(t, l, 8)
		for i, w := range waits[:5] {
			require.WithinDuration(t, began.Add(time.Duration(i)*time.Second), w.served(t), time.Millisecond)
		}
		for _, w := range waits[5:] {
			require.ErrorIs(t, w.cancel(), ratelimit.ErrLimited)
			require.Equal(t, began, w.at, "at once")
		}
	})
}

func TestMaxWaitLeavesTheTimeout(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(c, "x", perDay(1), &ratelimit.Options{MaxWait: time.Millisecond}))
		c.set(c.replyTime(100 * time.Millisecond))
		require.NoError(t, second(l.Wait(ctx, "u")))
		require.EqualError(t, second(l.Wait(ctx, "u")), `ratelimit: wait "x": limited`)
	})
}

// Each waiter is canceled while the reply with its reservation is under way.
func TestWaitsThatAreCanceledBeforeTheReply(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		build     constructor
		perWindow time.Duration // to pass a full window
	}{"alone": {algorithms["fixed window"], replyDelay}, "rule": {patiently(rules(ratelimit.FixedWindow)), 0}} {
		t.Run(name, func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				c := s.Client(t, neverFull)
				l := must(t)(tc.build(c, "x", ratelimit.Limit{Events: 1, Per: 5 * time.Second}, nil))
				take(t, l, "u", 1)
				c.AddHook(lateReplies{})
				var waits []*waitCall
				for range 8 {
					waits = append(waits, startWait(l, "u", 1))
					time.Sleep(time.Millisecond)
				}
				for _, w := range waits {
					time.Sleep(tc.perWindow)
					w.stop()
				}
				canceled := time.Now()
				for _, w := range waits {
					require.ErrorIs(t, w.cancel(), context.Canceled)
				}
				require.Less(t, time.Since(canceled), replyDelay/2)
				redistest.Sleep(time.Second)
				require.Less(t, peek(t, l, "u").RetryAfter, 5*time.Second)
			})
		})
	}
}

const replyDelay = 200 * time.Millisecond

// lateReplies is a hook that delays the replies of scripts.
type lateReplies struct{}

func (lateReplies) DialHook(next redis.DialHook) redis.DialHook { return next }

func (lateReplies) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (lateReplies) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "evalsha" {
			defer time.Sleep(replyDelay)
		}
		return next(ctx, cmd)
	}
}

// The survivor's window is too far away for a reservation that could move up.
func TestLongWaitNoticesAFreedWindow(t *testing.T) {
	t.Parallel()
	for _, build := range []constructor{algorithms["fixed window"], patiently(rules(ratelimit.FixedWindow))} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			process := func() *ratelimit.Limiter { return must(t)(build(client(t, s), "x", ratelimit.PerHour(3), nil)) }
			a, b, next := process(), process(), time.Now().Truncate(time.Hour).Add(time.Hour)
			time.Sleep(time.Until(next) - 3*time.Second)
			take(t, a, "u", 3)
			waits, survivor := startWaits(t, a, 3), startWait(b, "u", 1)
			for _, w := range waits {
				require.ErrorIs(t, w.cancel(), context.Canceled)
			}
			require.WithinDuration(t, next, survivor.served(t), time.Second)
		})
	}
}
