package ratelimit_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// queued returns a limiter of 5 events a second, and n callers that have been waiting for 1.5 seconds.
func queued(t *testing.T, s *redistest.Server, build constructor, n int, opts ratelimit.Options) (*ratelimit.Limiter, *redistest.Network, []*waitCall) {
	network := s.Network(t)
	c := network.Client(t, obeys)
	t.Cleanup(func() { // until the probes have ended
		network.End()
		redistest.Sleep(time.Minute)
	})
	opts.Timeout = 500 * time.Millisecond
	l := must(t)(build(c, "x", ratelimit.PerSecond(5), &opts))
	waits := startWaits(t, l, n)
	redistest.Sleep(1500 * time.Millisecond)
	return l, network, waits
}

// requirePaceThroughOutages checks for each kind of outage that all callers are served, in order, no
// faster than the limit allows, and hardly later than the outage makes necessary. The policies take turns.
func requirePaceThroughOutages(t *testing.T, build constructor, callers int, length time.Duration) {
	policies := []ratelimit.FailurePolicy{ratelimit.FailWithError, ratelimit.FailOpen, ratelimit.FailClosed, ratelimit.FailLocal}
	for i, outage := range redistest.Outages {
		t.Run(string(outage), func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				began := time.Now()
				_, network, waits := queued(t, s, build, callers, ratelimit.Options{OnFailure: policies[i%len(policies)]})
				<-network.Interrupt(outage, length)
				var times []time.Time
				for _, w := range waits {
					times = append(times, w.served(t))
				}
				require.True(t, slices.IsSortedFunc(times, time.Time.Compare), "in order")
				for i := 10; i < callers; i++ {
					require.GreaterOrEqual(t, times[i].Sub(times[i-10]), time.Second, "at most twice the limit in a second")
				}
				require.Less(t, times[callers-1].Sub(began), time.Duration(callers/5+3)*time.Second+length)
			})
		})
	}
}

func TestQueuedWaitersOutliveTenSeconds(t *testing.T) {
	t.Parallel()
	requirePaceThroughOutages(t, algorithms["token bucket"], 30, 10*time.Second)
}

func TestHundredsOfWaitersOutliveAShortOutage(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	for name, build := range algorithms {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requirePaceThroughOutages(t, build, 200, 2*time.Second)
		})
	}
}

func TestPolicyDecidesForWaitersInALongOutage(t *testing.T) {
	t.Parallel()
	for policy, want := range map[ratelimit.FailurePolicy]error{
		ratelimit.FailWithError: ratelimit.ErrUnavailable, ratelimit.FailClosed: ratelimit.ErrUnavailable,
		ratelimit.FailOpen: nil, ratelimit.FailLocal: nil,
	} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			_, network, waits := queued(t, s, algorithms["token bucket"], 30, ratelimit.Options{OnFailure: policy})
			network.Begin(redistest.Loading)
			struck, last := time.Now(), waits[len(waits)-1]
			<-last.done
			require.ErrorIs(t, last.err, want)
			require.WithinRange(t, last.at, struck.Add(10*time.Second), struck.Add(15*time.Second))
		})
	}
}

// The outage has used up the time, so ErrLimited would blame the limit for it.
func TestPolicyDecidesForWaitersWhoseTimeIsUp(t *testing.T) {
	t.Parallel()
	for _, policy := range []ratelimit.FailurePolicy{ratelimit.FailWithError, ratelimit.FailOpen} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			l, network, _ := queued(t, s, algorithms["token bucket"], 25, ratelimit.Options{OnFailure: policy})
			soon, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			time.AfterFunc(time.Millisecond, func() { network.Begin(redistest.Stall) })
			r, err := l.Wait(soon, "u")
			require.Error(t, soon.Err())
			if policy == ratelimit.FailOpen {
				require.NoError(t, err)
				require.Equal(t, ratelimit.FromFailurePolicy, r.Source)
				return
			}
			require.ErrorIs(t, err, ratelimit.ErrUnavailable)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.NotErrorIs(t, err, ratelimit.ErrLimited)
			require.NotErrorIs(t, err, ratelimit.ErrNoReply, "the lost reply was another caller's")
		})
	}
}

func TestWaiterWhoseReplyWasLostSaysSo(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		_, network, waits := queued(t, s, algorithms["token bucket"], 30, ratelimit.Options{})
		network.Begin(redistest.Stall)
		unknown := 0
		for _, w := range waits {
			if <-w.done; errors.Is(w.err, ratelimit.ErrNoReply) {
				unknown++
			}
		}
		require.Equal(t, 1, unknown, "only the head of the line has sent a request")
	})
}

func TestCanceledWaiterWhoseReplyWasLostSaysSo(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		_, network, waits := queued(t, s, algorithms["token bucket"], 30, ratelimit.Options{})
		network.Begin(redistest.Stall)
		redistest.Sleep(5 * time.Second)
		unknown := 0
		for _, w := range slices.Backward(waits) { // The head goes last, so that nobody else gets a turn.
			if err := w.cancel(); errors.Is(err, ratelimit.ErrNoReply) {
				require.ErrorIs(t, err, context.Canceled)
				unknown++
			}
		}
		require.Equal(t, 1, unknown)
	})
}

func TestWaitersCanCancelInAnOutage(t *testing.T) {
	log := redistest.CaptureLog(t)
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		_, network, waits := queued(t, s, algorithms["token bucket"], 30, ratelimit.Options{Observe: func(context.Context, ratelimit.Event) {}})
		network.Begin(redistest.Loading)
		redistest.Sleep(5 * time.Second)
		canceled := time.Now()
		for _, w := range waits[:29] {
			if err := w.cancel(); err != nil {
				require.ErrorIs(t, err, context.Canceled)
			}
		}
		require.Equal(t, canceled, time.Now())
		network.End()
		require.WithinDuration(t, canceled, waits[29].served(t), time.Second)
	})
	lines := log.Lines()
	require.Len(t, lines, 2)
	require.Regexp(t, "WARN.*waiters keep their places.*limiter=x.*LOADING", lines[0])
	require.Contains(t, lines[1], "Redis is back")
}

func TestWaitWhenRedisFails(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		s.Mini.SetError("ERR broken")
		wait := func(policy ratelimit.FailurePolicy) (ratelimit.Result, error) {
			l := must(t)(build(client(t, s), "x", ratelimit.PerHour(4), &ratelimit.Options{OnFailure: policy}))
			return l.Wait(ctx, "u")
		}
		began := time.Now()
		for _, policy := range []ratelimit.FailurePolicy{ratelimit.FailWithError, ratelimit.FailClosed} {
			_, err := wait(policy)
			require.ErrorContains(t, err, "broken")
			require.NotErrorIs(t, err, ratelimit.ErrLimited)
		}
		for _, policy := range []ratelimit.FailurePolicy{ratelimit.FailOpen, ratelimit.FailLocal} {
			r, err := wait(policy)
			require.NoError(t, err)
			require.True(t, r.Allowed)
		}
		require.Equal(t, began, time.Now(), "at once")
	})
}

// An outage during a long wait does not end it.
func TestLongWaitSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	for _, policy := range []ratelimit.FailurePolicy{ratelimit.FailWithError, ratelimit.FailOpen, ratelimit.FailLocal} {
		onFaulty(t, func(t *testing.T, c *faulty) {
			l := must(t)(ratelimit.NewFixedWindow(c, "x", ratelimit.PerHour(5), &ratelimit.Options{OnFailure: policy}))
			take(t, l, "u", 5)
			hour := time.Now().Truncate(time.Hour).Add(time.Hour)
			done := make(chan error)
			go func() {
				_, err := l.Wait(ctx, "u")
				done <- err
			}()
			redistest.Sleep(10 * time.Second)
			c.set(refuses)
			redistest.Sleep(2 * time.Minute)
			c.heal()
			require.NoError(t, <-done)
			require.WithinDuration(t, hour, time.Now(), 100*time.Millisecond)
		})
	}
}

// An outage is an error also for those who come after a caller that waits long.
func TestWaitWithFailClosedBehindAQueue(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := must(t)(ratelimit.NewTokenBucket(client(t, s), "x", ratelimit.PerHour(1), &ratelimit.Options{OnFailure: ratelimit.FailClosed}))
		take(t, l, "u", 1)
		long, cancel := context.WithCancel(ctx)
		done := make(chan error)
		go func() { done <- second(l.Wait(long, "u")) }()
		redistest.Sleep(time.Second)
		s.Mini.SetError("ERR broken")
		soon, stop := context.WithTimeout(ctx, 500*time.Millisecond)
		defer stop()
		require.ErrorContains(t, second(l.Wait(soon, "u")), "broken")
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
	})
}
