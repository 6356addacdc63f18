package ratelimit_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestErrorsTellWhetherRedisMayHaveCounted(t *testing.T) {
	t.Parallel()
	for name, build := range algorithms {
		onFaulty(t, func(t *testing.T, c *faulty) {
			for op := range everyCall(nil, "") {
				for _, hangs := range []bool{false, true} {
					c.heal()
					l := must(t)(build(c, "x", perDay(9), &ratelimit.Options{Timeout: time.Second}))
					peek(t, l, "u") // learns the time
					if c.set(refuses); hangs {
						c.set(c.replyTime(never))
					}
					err, unknown := everyCall(l, "secret")[op](ctx), hangs && op != "peek"
					require.Equal(t, unknown, errors.Is(err, ratelimit.ErrNoReply), "%s: %v", name, err)
					require.Equal(t, !unknown, errors.Is(err, ratelimit.ErrUnavailable), "%s: %v", name, err)
					require.Equal(t, unknown, strings.Contains(err.Error(), "outcome unknown"), err)
					require.NotErrorIs(t, err, context.DeadlineExceeded)
					require.NotContains(t, err.Error(), "secret")
					require.Equal(t, 1, strings.Count(err.Error(), "ratelimit:"), err)
				}
			}
		})
	}
}

func TestErrorHidesAKeyThatRedisQuotes(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	l := must(t)(algorithms["token bucket"](client(t, s), "x", perDay(9), nil))
	peek(t, l, "u")
	s.Mini.SetError("NOPERM User app has no permissions to access the 'ratelimit:x:secret' key")
	require.EqualError(t, second(l.Allow(ctx, "secret")),
		`ratelimit: allow "x": Redis is unavailable: NOPERM User app has no permissions to access the 'ratelimit:x:...' key`)
}

func TestObserveSeesAFailureOfLimitFor(t *testing.T) {
	t.Parallel()
	for name, build := range algorithms {
		var seen []ratelimit.Event
		l := must(t)(build(client(t, redistest.Mini(t)), "x", perDay(9), &ratelimit.Options{
			LimitFor: func(context.Context, string) (ratelimit.Limit, error) { return ratelimit.Limit{}, io.EOF },
			Observe:  func(_ context.Context, e ratelimit.Event) { seen = append(seen, e) },
		}))
		for _, call := range everyCall(l, "u") {
			require.ErrorIs(t, call(ctx), io.EOF)
		}
		require.Len(t, seen, 3, "%s: all but Peek and Reset", name)
		for _, e := range seen {
			require.ErrorIs(t, e.Err, io.EOF)
			require.Equal(t, "u", e.Key)
		}
	}
}

func TestFailurePolicyIsLogged(t *testing.T) {
	for name, build := range algorithms {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			log := redistest.CaptureLog(t)
			for _, observe := range []func(context.Context, ratelimit.Event){nil, func(context.Context, ratelimit.Event) {}} {
				l := must(t)(build(client(t, s), "x", perDay(99), &ratelimit.Options{OnFailure: ratelimit.FailOpen, Observe: observe}))
				for _, failure := range []string{"", "OOM no memory", "OOM no memory", "", "OOM no memory", ""} {
					s.Mini.SetError(failure)
					take(t, l, "secret", 1)
				}
			}
			lines := log.Lines()
			require.Len(t, lines, 4, "%s: two without an observer, and two with one", name)
			for pair := range slices.Chunk(lines, 2) {
				require.Regexp(t, "WARN.*limiter=x policy=FailOpen .*OOM", pair[0])
				require.NotContains(t, pair[0], "secret")
				require.Contains(t, pair[1], "Redis is back")
			}
		})
	}
}
