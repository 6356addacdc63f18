package system_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// TestBytesPerID compares the sizes in docs/performance.md with a measurement. They may differ by a
// tenth.
func TestBytesPerID(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	s, _ := redistest.Own(t)
	c := s.Client(t)
	if !strings.HasPrefix(c.InfoMap(ctx, "server").Item("Server", "redis_version"), "7.0.") {
		t.Skip("the page has the sizes of Redis 7.0")
	}
	_, section, _ := strings.Cut(readPage(t, "performance.md"), "\n## Memory\n") // Other tables have rows of the same names.
	limit := ratelimit.PerHour(100)
	calm := &ratelimit.Options{Timeout: time.Minute}
	fixed, err := ratelimit.NewFixedWindow(c, "f", limit, calm)
	require.NoError(t, err)
	anchored, err := ratelimit.NewAnchoredWindow(c, "a", limit, calm)
	require.NoError(t, err)
	sliding, err := ratelimit.NewSlidingWindow(c, "s", limit, calm)
	require.NoError(t, err)
	counter, err := ratelimit.NewSlidingCounter(c, "c", limit, calm)
	require.NoError(t, err)
	bucket, err := ratelimit.NewTokenBucket(c, "b", limit, calm)
	require.NoError(t, err)
	several, err := ratelimit.NewRules(c, "m", []ratelimit.Rule{
		{Name: "burst", Limit: ratelimit.PerSecond(10), Algorithm: ratelimit.TokenBucket}, {Name: "minute", Limit: ratelimit.PerMinute(100)},
		{Name: "day", Limit: ratelimit.Daily(10_000, nil)},
	}, calm)
	require.NoError(t, err)
	used := func() int {
		n, err := strconv.Atoi(c.InfoMap(ctx, "memory").Item("Memory", "used_memory"))
		require.NoError(t, err)
		return n
	}
	for _, row := range []struct {
		name    string
		limiter *ratelimit.Limiter
		events  int
		keys    int    // Redis keys that one ID has at a time
		suffix  string // added to each ID
	}{
		{"fixed window", fixed, 1, 1, ""}, {"anchored window", anchored, 1, 1, ""},
		{"sliding window, 1 event", sliding, 1, 1, ""}, {"sliding window, 10 events", sliding, 10, 1, ""},
		{"sliding counter", counter, 1, 1, ""}, {"token bucket", bucket, 1, 1, ""}, {"several rules (3)", several, 1, 1, ""},
		// Counters of a second would expire during the measurement, so these are of an hour with names of the
		// same length. TestOnlyBusyCountersLiveLonger in package ratelimit checks how many there are.
		{"fixed window per second, in steady use", fixed, 15, 2, ":00:00"},
		{"fixed window per second, busy", fixed, 16, 12, ":00:00"},
	} {
		require.NoError(t, c.FlushDB(ctx).Err())
		_, err := row.limiter.Allow(ctx, "203.000.113.007") // loads the script
		require.NoError(t, err)
		const ids = 3000 // between two powers of two, at which the tables of Redis grow
		before := used()
		for i := range ids {
			r, err := row.limiter.AllowN(ctx, fmt.Sprintf("203.%03d.113.%03d", i/1000, i%1000)+row.suffix, row.events)
			require.NoError(t, err)
			require.True(t, r.Allowed)
		}
		each := (used() - before) / ids * row.keys
		t.Logf("%s: %d bytes", row.name, each)
		said := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(row.name) + ` \| (\d+) \|`).FindStringSubmatch(section)
		require.NotNil(t, said, "docs/performance.md has no row %q; it measures %d bytes", row.name, each)
		want, err := strconv.Atoi(said[1])
		require.NoError(t, err)
		if each < want*9/10 || each > want*11/10 {
			t.Errorf("%s: docs/performance.md says %d bytes, measured are %d", row.name, want, each)
		}
	}
}
