package ratelimit_test

import (
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Many callers at once reach the rate, and no window has more than the limit.
func TestWaitReachesTheRate(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		const limit, windows = 10, 20
		a := must(t)(build(s.Client(t, neverFull), "x", ratelimit.PerSecond(limit), nil))
		b := must(t)(build(s.Client(t, neverFull), "x", ratelimit.PerSecond(limit), nil))
		began := time.Now()
		var mu sync.Mutex
		var times []time.Duration
		var wg sync.WaitGroup
		for i := range limit * windows {
			l := a
			if i%2 == 0 {
				l = b
			}
			wg.Go(func() {
				r, err := l.Wait(ctx, "u")
				if err != nil || !r.Allowed || r.RetryAfter != 0 {
					t.Error(r, err)
				}
				mu.Lock()
				defer mu.Unlock()
				times = append(times, time.Since(began))
			})
		}
		wg.Wait()
		last := times[len(times)-1]
		require.LessOrEqual(t, last, windows*time.Second*100/98+time.Second)
		for i := 2 * limit; i < len(times); i++ {
			require.GreaterOrEqual(t, times[i]-times[i-2*limit], time.Second, "at most twice the limit in a second")
		}
	})
}

func TestWaitersAreServedInOrder(t *testing.T) {
	t.Parallel()
	for _, limit := range []ratelimit.Limit{ratelimit.PerSecond(2), ratelimit.PerHour(2)} { // within the horizon and beyond it
		virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
			l := must(t)(build(client(t, s), "x", limit, nil))
			costs := 2
			if strings.HasSuffix(t.Name(), "fixed_window") {
				costs = 1 // a smaller cost may still fit into an earlier window
			}
			var mu sync.Mutex
			var served []int
			var wg sync.WaitGroup
			for i := range 12 {
				wg.Go(func() {
					if _, err := l.WaitN(ctx, "u", 1+i%costs); err != nil {
						t.Error(err)
					}
					mu.Lock()
					served = append(served, i)
					mu.Unlock()
				})
				redistest.Sleep(time.Millisecond)
			}
			wg.Wait()
			for i, who := range served {
				require.InDelta(t, i, who, 1, "%v: callers that are allowed at the same moment may return in any order", served)
			}
		})
	}
}

func TestWaitEndsAtOnceIfItIsInVain(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.PerHour(4), nil))
		began := time.Now()
		r, err := l.WaitN(ctx, "u", 5)
		require.ErrorIs(t, err, ratelimit.ErrLimited)
		require.Equal(t, ratelimit.Never, r.RetryAfter)
		take(t, l, "u", 3)
		before := peek(t, l, "u").Remaining

		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		r, err = l.WaitN(soon, "u", 3)
		require.ErrorIs(t, err, ratelimit.ErrLimited)
		require.False(t, r.Allowed)
		require.Greater(t, r.RetryAfter, time.Second)
		require.Equal(t, began, time.Now(), "at once")
		require.Equal(t, before, peek(t, l, "u").Remaining, "nothing was counted")

		_, err = l.WaitN(ctx, "u", 0)
		require.ErrorContains(t, err, "the cost is 0")
		_, err = l.Wait(ctx, "")
		require.ErrorContains(t, err, "the key is empty")

		// Canceled callers leave, the first and those behind it alike, and those behind them are
		// refused at once.
		canceled, cancelNow := context.WithCancel(ctx)
		errs := make(chan error)
		for range 3 {
			go func() {
				_, err := l.WaitN(canceled, "u", 4)
				errs <- err
			}()
		}
		redistest.Sleep(time.Millisecond)
		_, err = l.WaitN(soon, "u", 4)
		require.ErrorIs(t, err, ratelimit.ErrLimited)
		cancelNow()
		for range 3 {
			require.ErrorIs(t, <-errs, context.Canceled)
		}
		synctest.Wait()
		_, err = l.Wait(soon, "u")
		require.NoError(t, err, "the queue is empty")
	})
}

// A caller that gives up gives back what was counted for it.
func TestWaitThatIsCanceledDoesNotCount(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.PerSecond(4), nil))
		take(t, l, "u", 4)
		canceled, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { _, _ = l.WaitN(canceled, "u", 2) })
		}
		redistest.Sleep(time.Millisecond)
		cancel()
		wg.Wait()
		time.Sleep(2 * time.Second)
		require.Equal(t, 4, peek(t, l, "u").Remaining)
	})
}

// The event fits 50 ms after the deadline. The request took so long that its wait seems to fit before.
func TestWaitIsNotEarlyAfterASlowRequest(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewTokenBucket(c, "x", ratelimit.PerSecond(1), nil))
		take(t, l, "u", 1)
		c.set(c.replyTime(100 * time.Millisecond))
		soon, cancel := context.WithTimeout(ctx, 950*time.Millisecond)
		defer cancel()
		_, err := l.Wait(soon, "u")
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// The event of a process that has died is lost for a minute at most.
func TestWaitOfAProcessThatDies(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l, dead := must(t)(build(c, "x", ratelimit.PerMinute(4), nil)), must(t)(build(client(t, s), "x", ratelimit.PerMinute(4), nil))
		canceled, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		take(t, l, "u", 4)
		for range 50 {
			wg.Go(func() { _, _ = dead.Wait(canceled, "u") })
		}
		redistest.Sleep(time.Millisecond)
		s.Mini.SetError("ERR gone") // so that the refunds do not arrive
		cancel()
		wg.Wait()
		s.Mini.SetError("")
		r := take(t, l, "u", 1)
		require.LessOrEqual(t, r.RetryAfter, 3*time.Minute)
		time.Sleep(3 * time.Minute)
		require.Equal(t, 4, peek(t, l, "u").Remaining)
	})
}

func TestWaitForCenturies(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		l := must(t)(algorithms["token bucket"](c, "x", ratelimit.Limit{Events: 1000, Per: 100 * 365 * 24 * time.Hour, Burst: 2850}, nil))
		require.True(t, take(t, l, "u", 2850).Allowed)
		sent := redistest.Count(c)
		for range 10 {
			waiting, cancel := context.WithCancel(ctx)
			done := make(chan error)
			go func() {
				_, err := l.WaitN(waiting, "u", 2850)
				done <- err
			}()
			redistest.Sleep(time.Second)
			cancel()
			require.ErrorIs(t, <-done, context.Canceled)
			require.Equal(t, 1, sent.Trips(), "it asks again in half a minute")
			sent.Reset()
		}
	})
}

// Callers that give up behind a long wait leave no goroutine behind.
func TestWaitersThatGiveUpBehindALongWait(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := must(t)(algorithms["token bucket"](client(t, s), "x", perDay(5), nil))
		take(t, l, "u", 4)
		long, cancel := context.WithCancel(ctx)
		var first sync.WaitGroup
		first.Go(func() { _, _ = l.WaitN(long, "u", 5) })
		redistest.Sleep(time.Second)
		before := runtime.NumGoroutine()
		for range 100 {
			soon, cancel := context.WithTimeout(ctx, time.Second)
			_, err := l.Wait(soon, "u")
			require.ErrorIs(t, err, context.DeadlineExceeded)
			cancel()
		}
		require.Less(t, runtime.NumGoroutine(), before+50)
		cancel()
		first.Wait()
	})
}

// Callers that wait for hours notice soon that they need not, the first and those behind it.
func TestWaitNoticesAReset(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l, other := must(t)(build(c, "x", perDay(5), nil)), must(t)(build(c, "x", perDay(5), nil))
		take(t, l, "u", 5)
		began := time.Now()
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() {
				if _, err := l.WaitN(ctx, "u", 2); err != nil {
					t.Error(err)
				}
			})
		}
		redistest.Sleep(time.Second)
		require.NoError(t, other.Reset(ctx, "u"))
		wg.Wait()
		require.LessOrEqual(t, time.Since(began), time.Minute)
	})
}

// Callers that wait for the next hour are all allowed when it begins, also if Redis is far away.
func TestWaitForTheNextHour(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		const limit = 50
		l := must(t)(ratelimit.NewFixedWindow(c, "x", ratelimit.PerHour(limit), nil))
		take(t, l, "u", limit)
		c.set(c.replyTime(20 * time.Millisecond))
		hour := time.Now().Truncate(time.Hour).Add(time.Hour)
		var wg sync.WaitGroup
		for range limit {
			wg.Go(func() {
				if _, err := l.Wait(ctx, "u"); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		require.WithinDuration(t, hour, time.Now(), 100*time.Millisecond)
	})
}

func TestResetFreesTheQueue(t *testing.T) {
	withPlans(t, func(t *testing.T, l *ratelimit.Limiter, p *plan) {
		for key, limit := range map[string]ratelimit.Limit{"within the horizon": ratelimit.PerMinute(3), "beyond it": perDay(3)} {
			p.set(limit)
			take(t, l, key, 3)
			time.Sleep(time.Second)
			earlier, began := []*waitCall{startWait(l, key, 1), startWait(l, key, 1)}, time.Now()
			_ = l.Reset(ctx, key) // It fails while Redis is down, but FailLocal forgets the key all the same.
			require.Equal(t, began, startWait(l, key, 1).served(t), key)
			for _, w := range earlier {
				w.served(t)
			}
		}
	})
}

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
			if strings.Contains(t.Name(), "anchored") {
				t.Skip("without reservations, processes compete for each window")
			}
			limit, began := ratelimit.Limit{Events: 1, Per: per}, time.Now()
			startWaits(t, must(t)(build(client(t, s), "x", limit, nil)), 8)
			distant := newFaulty(t, client(t, s))
			distant.set(distant.replyTime(10 * time.Millisecond))
			require.NoError(t, second(must(t)(build(distant, "x", limit, nil)).Wait(ctx, "u")))
			require.Less(t, time.Since(began), 5*per)
		})
	}
}

func TestQueuedWaitersKeepUpWithAFastRate(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := newFaulty(t, s.Client(t, neverFull))
		l := must(t)(algorithms["token bucket"](c, "x", ratelimit.PerSecond(10), nil))
		take(t, l, "u", 10)
		c.set(c.replyTime(400 * time.Millisecond))
		began := time.Now()
		for _, w := range startWaits(t, l, 60) {
			require.Less(t, w.served(t).Sub(began), 10*time.Second, "one at a time would take 20s")
		}
	})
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
