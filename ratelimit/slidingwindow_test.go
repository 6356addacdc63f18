package ratelimit_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestSlidingWindowWritesTheDocumentedKey(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := client(t, s)
		l := must(t)(algorithms["sliding window"](c, "x", ratelimit.PerMinute(5), &ratelimit.Options{Prefix: "ratelimit:"}))
		before := s.Now(t).UnixMicro()
		take(t, l, "user42", 1)
		take(t, l, "user42", 3)
		require.Equal(t, []string{"ratelimit:user42"}, c.Keys(ctx, "*").Val())
		entries := c.ZRangeWithScores(ctx, "ratelimit:user42", 0, -1).Val()
		require.Len(t, entries, 4)
		members := map[string]bool{}
		for _, e := range entries {
			member := e.Member.(string)
			require.Regexp(t, `^[1-8]05400\d{12}$`, member)
			_, err := strconv.ParseInt(member, 10, 64)
			require.NoError(t, err, "small in Redis: an integer")
			members[member] = true
			require.GreaterOrEqual(t, int64(e.Score), before)
			require.LessOrEqual(t, int64(e.Score), s.Now(t).UnixMicro())
		}
		require.Len(t, members, 4)
	})
}

func TestSlidingWindowWithLargeCosts(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, key := client(t, s), redistest.ID()
		l := must(t)(algorithms["sliding window"](c, "x", perCentury(10_000), nil))
		var last ratelimit.Result
		for i, n := range []int{7000, 1500, 1499, 1} {
			last = take(t, l, key, n)
			require.True(t, last.Allowed, i)
		}
		require.EqualValues(t, 10_000, c.ZCard(ctx, "ratelimit:x:"+key).Val())
		require.False(t, take(t, l, key, 1).Allowed)
		require.NoError(t, last.SetCost(ctx, 10_000))
		require.EqualValues(t, 19_999, c.ZCard(ctx, "ratelimit:x:"+key).Val())
		require.ErrorContains(t, last.SetCost(ctx, 10_001), "at most 10000 events at once")
		require.Zero(t, peek(t, l, key).Remaining)
		l = must(t)(algorithms["sliding window"](c, "y", perCentury(20_000), &ratelimit.Options{OnFailure: ratelimit.FailOpen}))
		_, err := l.AllowN(ctx, key, 10_001)
		require.ErrorContains(t, err, "at most 10000 events at once; use NewSlidingCounter")
	})
}

// The reply to Wait is lost. The repetition finds the event in the log, and does not wait for it.
func TestSlidingWindowWaitIsRepeated(t *testing.T) {
	t.Parallel()
	onFaulty(t, func(t *testing.T, c *faulty) {
		l := must(t)(ratelimit.NewSlidingWindow(c, "x", ratelimit.PerMinute(1), nil))
		take(t, l, "other", 1) // loads the script
		began := time.Now()
		c.lose(1)
		require.NoError(t, second(l.Wait(ctx, "u")))
		require.Less(t, time.Since(began), time.Second)
		require.False(t, take(t, l, "u", 1).Allowed)
	})
}
