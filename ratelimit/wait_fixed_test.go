package ratelimit_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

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
				c.AddHook(redistest.OnCommand(t, "evalsha", lateReply))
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

func lateReply(_ redis.Cmder, send func() error) error {
	defer time.Sleep(replyDelay)
	return send()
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
