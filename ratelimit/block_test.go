package ratelimit_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestBlockFor(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		opts := &ratelimit.Options{BlockFor: 15 * time.Minute, DenyCache: 10}
		a, b := must(t)(build(client(t, s), "x", ratelimit.PerMinute(5), opts)), must(t)(build(client(t, s), "x", ratelimit.PerHour(9), opts))
		take(t, a, "u", 5)
		require.Equal(t, 15*time.Minute, take(t, a, "u", 1).RetryAfter)
		time.Sleep(5 * time.Minute)
		for _, r := range []ratelimit.Result{take(t, a, "u", 1), take(t, a, "u", 1), take(t, b, "u", 1), peek(t, b, "u")} {
			require.Equal(t, 10*time.Minute, r.RetryAfter)
			require.Zero(t, r.Remaining)
		}
		require.True(t, take(t, a, "v", 1).Allowed)
		allowedAfter(t, a, 10*time.Minute)
		require.Equal(t, 4, admit(t, a, 5), "blocked attempts were not counted")
		require.NoError(t, a.Reset(ctx, "u"))
		require.Equal(t, 5, admit(t, a, 5))
	})
}

func TestBlockThatIsShorterThanTheDenial(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", perDay(1), &ratelimit.Options{BlockFor: time.Minute}))
		take(t, l, "u", 1)
		want := peek(t, l, "u").RetryAfter
		for range 2 {
			require.Equal(t, want, take(t, l, "u", 1).RetryAfter)
		}
	})
}

func TestOnlyAllowStartsABlock(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		l := must(t)(build(client(t, s), "x", ratelimit.PerSecond(1), &ratelimit.Options{BlockFor: time.Minute, OnFailure: ratelimit.FailLocal}))
		take(t, l, "u", 1)
		require.False(t, peek(t, l, "u").Allowed)
		soon, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		require.ErrorIs(t, second(l.Wait(soon, "u")), ratelimit.ErrLimited)
		for _, failure := range []string{"OOM no memory", "OOM no memory", ""} {
			s.Mini.SetError(failure)
			time.Sleep(2 * time.Second)
			require.Equal(t, 1, admit(t, l, 2))
		}

		ends := time.Now().Add(time.Minute)
		s.Mini.SetError("OOM no memory")
		require.Equal(t, time.Minute, take(t, l, "u", 1).RetryAfter, "a known block outlasts Redis")
		s.Mini.SetError("")
		require.Equal(t, ends, startWait(l, "u", 1).served(t))
	})
}

func TestRoundTripsWithBlockFor(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T, s *redistest.Server, build constructor) {
		c := client(t, s)
		l := must(t)(build(c, "x", perDay(1), &ratelimit.Options{BlockFor: time.Hour}))
		take(t, l, "v", 1) // loads the scripts
		sent := redistest.Count(c)
		for _, trips := range []int{2, 3, 2} { // allowed, denied, blocked
			sent.Reset()
			take(t, l, "u", 1)
			require.Equal(t, trips, sent.Trips())
		}
	})
}
