package ratelimit_test

import (
	"context"
	"errors"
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
					if hangs {
						c.set(c.replyTime(never))
					} else {
						c.set(refuses)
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
